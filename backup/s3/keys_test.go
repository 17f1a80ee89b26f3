//go:build long

package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/backup/s3"
	"github.com/reprise-run/reprise/internal/storeretry"
)

// roles plays STS, the agent of a container and the metadata service of a machine. Below /denied it refuses.
func roles(w http.ResponseWriter, r *http.Request) {
	const expiration = "2999-01-01T00:00:00Z"
	switch {
	case r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/denied"):
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>AccessDenied</Code><Message>the role does not trust you</Message></Error></ErrorResponse>`)
	case strings.HasPrefix(r.URL.Path, "/denied"):
		w.WriteHeader(http.StatusTeapot)
	case r.Method == http.MethodPost && r.URL.Path == "/":
		_, _ = io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>role</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><Expiration>`+expiration+`</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	case r.URL.Path == "/latest/api/token", r.URL.Path == "/latest/meta-data/iam/security-credentials/":
		_, _ = io.WriteString(w, "name")
	case r.URL.Path == "/container", r.URL.Path == "/latest/meta-data/iam/security-credentials/name":
		_, _ = io.WriteString(w, `{"Code":"Success","AccessKeyId":"role","SecretAccessKey":"secret","Expiration":"`+expiration+`"}`)
	default:
		http.NotFound(w, r)
	}
}

func TestSourcesOfKeys(t *testing.T) {
	cloud := httptest.NewServer(http.HandlerFunc(roles))
	defer cloud.Close()
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	type env = map[string]string
	web := func(token, path string) env {
		return env{"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "arn:backup", "AWS_ENDPOINT_URL_STS": cloud.URL + path}
	}
	machine := func(path string) env {
		return env{"AWS_EC2_METADATA_DISABLED": "", "AWS_EC2_METADATA_SERVICE_ENDPOINT": cloud.URL + path}
	}
	profile := func(text string) env { return env{"AWS_SHARED_CREDENTIALS_FILE": file(text)} }
	for name, c := range map[string]struct {
		env  env
		says []string // nil: the storage accepts the key
	}{
		"web identity":      {web(file("token"), ""), nil},
		"container":         {env{"AWS_CONTAINER_CREDENTIALS_FULL_URI": cloud.URL + "/container"}, nil},
		"machine":           {machine("/"), nil},
		"profile":           {profile("[default]\naws_access_key_id=role\naws_secret_access_key=secret"), nil},
		"nothing":           {nil, []string{"there is no key; set AWS_ACCESS_KEY_ID"}},
		"half a key":        {env{"AWS_ACCESS_KEY_ID": "role"}, []string{"only one half of the key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"}},
		"role is denied":    {web(file("token"), "/denied"), []string{`"arn:backup"`, "the role does not trust you"}},
		"token is missing":  {web(filepath.Join(t.TempDir(), "no-token"), ""), []string{"AWS_WEB_IDENTITY_TOKEN_FILE failed", "no-token"}},
		"container fails":   {env{"AWS_CONTAINER_CREDENTIALS_FULL_URI": cloud.URL + "/denied"}, []string{"the role of the container failed: 418"}},
		"machine fails":     {machine("/denied"), []string{"the role of the machine failed: 418"}},
		"unknown profile":   {env{"AWS_PROFILE": "prod", "AWS_SHARED_CREDENTIALS_FILE": file("[default]")}, []string{"the AWS profile failed", `"prod"`}},
		"broken profile":    {profile("[default]\naws_secret_access_key secret\n"), []string{`failed: a line has no "="; repair`}},
		"key has no rights": {profile("[default]\naws_access_key_id=guest\naws_secret_access_key=secret"), []string{"check the AWS profile, and what that key may do"}},
	} {
		t.Run(name, func(t *testing.T) {
			url := serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
				if !strings.Contains(r.Header.Get("Authorization"), "Credential=role/") || !isSigned(r, "us-east-1") {
					refuse(w, http.StatusForbidden, "AccessDenied")
					return true
				}
				r.URL.Path = strings.TrimPrefix(r.URL.Path, "/s3")
				return false
			}))
			t.Setenv("AWS_ENDPOINT_URL", url+"/s3") // only the storage is behind this path
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "")
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			s := open(t, "s3://b-1")
			if c.says == nil {
				put(t, s, "x")
				return
			}
			_, err := s.Get(t.Context(), "x", 0, 1)
			wantError(t, err, c.says...)
		})
	}
}

// Storage that asks for no key works without one, also if a role fails.
func TestStorageWithoutKeys(t *testing.T) {
	serve(t, asItIs)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", filepath.Join(t.TempDir(), "no-token"))
	s := open(t, "s3://b-1")
	put(t, s, "x")
	if got, err := s.Get(t.Context(), "x", 0, 1); err != nil || string(got) != "x" {
		t.Errorf("read %q, %v", got, err)
	}
}

// The agent of a container hands out a key, fails once, and then hands out the next one. The storage takes only valid keys.
func TestFailedRenewal(t *testing.T) {
	for name, c := range map[string]struct {
		lasts   time.Duration // the first key, as the agent says
		revoked bool          // the storage takes that key only once
	}{
		"the key has expired":               {-time.Second, true},
		"the key expires soon":              {time.Hour, false},
		"the clock of the storage is ahead": {time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			var asked, used atomic.Int32
			url := serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
				switch signature := r.Header.Get("Authorization"); {
				case r.URL.Path == "/agent":
					n, lasts := asked.Add(1), 24*time.Hour
					if n == 1 {
						lasts = c.lasts
					} else if n == 2 {
						w.WriteHeader(http.StatusInternalServerError)
						return true
					}
					fmt.Fprintf(w, `{"AccessKeyId":"key%d","SecretAccessKey":"secret","Expiration":%q}`, n, time.Now().Add(lasts).Format(time.RFC3339))
				case signature == "":
					refuse(w, http.StatusForbidden, "AccessDenied")
				case strings.Contains(signature, "=key1/") && used.Add(1) > 1 && c.revoked:
					refuse(w, http.StatusBadRequest, "ExpiredToken")
				default:
					return false
				}
				return true
			}))
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AWS_SECRET_ACCESS_KEY", "")
			t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url+"/agent")
			s, retries := open(t, "s3://b-1"), 0
			put(t, s, "x")
			s3.RenewKey(s)
			got, err := s.Get(storeretry.WithListener(t.Context(), func(error) { retries++ }), "x", 0, 1)
			if err != nil || string(got) != "x" || asked.Load() < 2 || !c.revoked && retries > 0 {
				t.Errorf("read %q after %d retries and %d requests for a key: %v", got, retries, asked.Load(), err)
			}
		})
	}
}

//go:build long

package s3_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/s3"
	"github.com/reprise-run/reprise/backup/storetest"
)

// serve starts a storage with the bucket "b-1", and names it in the environment. It returns its URL.
// No other setting of the machine counts, and without the key nobody asks for the machine's role.
func serve(t *testing.T, wrap func(http.Handler) http.Handler) string {
	t.Helper()
	backend := s3mem.New()
	if err := backend.CreateBucket("b-1"); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(wrap(gofakes3.New(backend).Server()))
	t.Cleanup(server.Close)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	missing := filepath.Join(t.TempDir(), "missing")
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_REGION": "us-east-1", "AWS_CONFIG_FILE": missing, "AWS_SHARED_CREDENTIALS_FILE": missing,
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT": server.URL, "AWS_ENDPOINT_URL_STS": server.URL,
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
	} {
		t.Setenv(name, value)
	}
	return server.URL
}

func open(t *testing.T, address string) *s3.Store {
	t.Helper()
	s, err := s3.OpenWith(address, func(bool) (*http.Transport, error) {
		transport := &http.Transport{DialContext: dialLoopback}
		t.Cleanup(transport.CloseIdleConnections)
		return transport, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// dialLoopback connects only to this machine, and asks no name server: names below .test are here.
func dialLoopback(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host != "127.0.0.1" && !strings.HasSuffix(host, ".test") {
		return nil, fmt.Errorf("the test tried to reach %s", address)
	}
	return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port)
}

// refuse answers with an error of S3.
func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}

// before lets a function change or answer a request. Unless it returns true, the storage answers.
func before(answered func(w http.ResponseWriter, r *http.Request) bool) func(http.Handler) http.Handler {
	return func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !answered(w, r) {
				h.ServeHTTP(w, r)
			}
		})
	}
}

// list returns all names, until an error.
func list(ctx context.Context, s backup.Store) (names []string, err error) {
	for o, err := range s.List(ctx, "") {
		if err != nil {
			return names, err
		}
		names = append(names, o.Name)
	}
	return names, nil
}

func put(t *testing.T, s backup.Store, name string) {
	t.Helper()
	if err := s.Put(t.Context(), name, []byte(name)); err != nil {
		t.Fatal(err)
	}
}

// wantError checks the text of an error, and that nobody can take it for a missing object.
func wantError(t *testing.T, err error, says ...string) {
	t.Helper()
	for _, text := range says {
		if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), text) {
			t.Errorf("error %v; want %q", err, text)
		}
	}
}

func asItIs(h http.Handler) http.Handler { return h }

func TestStore(t *testing.T) {
	serve(t, asItIs)
	beside := open(t, "s3://b-1/folder-2")
	if err := beside.Put(t.Context(), "x", []byte("x")); err != nil {
		t.Fatal(err)
	}
	storetest.Run(t, open(t, "s3://b-1/folder"))
	if err := beside.Delete(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	storetest.Run(t, open(t, "s3://b-1/"))
}

// cutBody ends an answer too early.
type cutBody struct{ http.ResponseWriter }

func (w cutBody) Write(b []byte) (int, error) {
	if len(b) > 1 {
		_, _ = w.ResponseWriter.Write(b[:1])
		panic(http.ErrAbortHandler)
	}
	return w.ResponseWriter.Write(b)
}

// A connection that breaks in the middle of an object does not end a restore.
func TestBrokenConnection(t *testing.T) {
	var cuts atomic.Int32
	serve(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/x") && cuts.Add(1) <= 2 {
				w = cutBody{w}
			}
			h.ServeHTTP(w, r)
		})
	})
	s := open(t, "s3://b-1")
	if err := s.Put(t.Context(), "x", []byte("hello")); err != nil {
		t.Fatal(err)
	}
	if got, err := s.Get(t.Context(), "x", 1, 3); err != nil || string(got) != "ell" || cuts.Load() != 3 {
		t.Errorf("got %q after %d requests: %v", got, cuts.Load(), err)
	}
}

func TestErrors(t *testing.T) {
	serve(t, asItIs)
	for _, address := range []string{"", "b-1", "s3://", "s3:///x", "s3://B_/x/"} {
		if s, err := s3.Open(address); err == nil {
			err = s.Put(t.Context(), "x", nil)
			t.Errorf("%q is an address: %v", address, err)
		} else if !errors.Is(err, s3.ErrAddress) {
			t.Errorf("%q: %v", address, err)
		}
	}
	_, err := backup.Verify(t.Context(), open(t, "s3://other"), "", nil)
	if !errors.Is(err, backup.ErrStorage) || !strings.Contains(err.Error(), `no bucket "other"; create it`) {
		t.Errorf("no bucket: %v", err)
	}
	serve(t, func(http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>InvalidAccessKeyId</Code><Message>who?</Message></Error>")
		})
	})
	if _, err := open(t, "s3://b-1").Get(t.Context(), "x", 0, 1); err == nil || !strings.Contains(err.Error(), "check AWS_ACCESS_KEY_ID") {
		t.Errorf("a wrong key: %v", err)
	}
	t.Setenv("AWS_ENDPOINT_URL", "storage:9000")
	if _, err := s3.Open("s3://b-1"); !errors.Is(err, s3.ErrAddress) {
		t.Errorf("an endpoint without a scheme: %v", err)
	}
}

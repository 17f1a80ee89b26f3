//go:build long

package s3_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/s3"
	"github.com/reprise-run/reprise/backup/storetest"
)

// Google Cloud Storage answers 404 if a missing key is deleted.
func TestDeletionOfMissingKey(t *testing.T) {
	serve(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			head := httptest.NewRecorder()
			if r.Method == http.MethodDelete {
				h.ServeHTTP(head, httptest.NewRequest(http.MethodHead, r.URL.String(), nil))
			}
			if head.Code == http.StatusNotFound {
				refuse(w, http.StatusNotFound, "NoSuchKey")
				return
			}
			h.ServeHTTP(w, r)
		})
	})
	s := open(t, "s3://b-1/x")
	put(t, s, "ab")
	for _, name := range []string{"a", "ab", "ab"} {
		if err := s.Delete(t.Context(), name); err != nil {
			t.Errorf("delete %s: %v", name, err)
		}
	}
	wantError(t, open(t, "s3://other").Delete(t.Context(), "a"), `no bucket "other"`)

	serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete {
			http.NotFound(w, r)
		}
		return r.Method == http.MethodDelete
	}))
	s = open(t, "s3://b-1/x")
	put(t, s, "a")
	wantError(t, s.Delete(t.Context(), "a"), "still has the object")
}

// Objects that were written under a folder as it was typed are found, whatever the storage made of the name.
func TestOddFolders(t *testing.T) {
	const slash = "-slash-" // the fake storage drops slashes at the beginning of a key
	for name, c := range map[string]struct {
		key        func(typed string) string
		refusesOdd bool
	}{
		"keeps names":         {key: func(typed string) string { return typed }},
		"drops first slashes": {key: func(typed string) string { return strings.TrimLeft(typed, "/") }},
		"cleans names":        {key: func(typed string) string { return path.Clean("/" + typed)[1:] }},
		"refuses odd lists":   {key: func(typed string) string { return path.Clean("/" + typed)[1:] }, refusesOdd: true},
	} {
		t.Run(name, func(t *testing.T) {
			url := serve(t, func(h http.Handler) http.Handler {
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					query := r.URL.Query()
					if !query.Has("prefix") {
						r.URL.Path = "/b-1/" + strings.ReplaceAll(c.key(strings.TrimPrefix(r.URL.Path, "/b-1/")), "/", slash)
						h.ServeHTTP(w, r)
						return
					}
					if prefix := query.Get("prefix"); c.refusesOdd && strings.TrimSuffix(prefix, "/") != c.key(prefix) {
						refuse(w, http.StatusBadRequest, "XMinioInvalidObjectName")
						return
					}
					query.Set("prefix", strings.ReplaceAll(query.Get("prefix"), "/", slash))
					r.URL.RawQuery = query.Encode()
					answer := httptest.NewRecorder()
					h.ServeHTTP(answer, r)
					_, _ = io.WriteString(w, strings.ReplaceAll(answer.Body.String(), slash, "/"))
				})
			})
			for _, folder := range []string{"/a", "//b", "c//c", "/d//d", "./e", "f/../g", "h i+j"} {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url+"/b-1/"+folder+"/old", strings.NewReader("old"))
				if err != nil {
					t.Fatal(err)
				}
				resp, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				s := open(t, "s3://b-1/"+folder)
				put(t, s, "new")
				if got, err := list(t.Context(), s); err != nil || !slices.Equal(got, []string{"new", "old"}) {
					t.Errorf("%s has %q, %v", folder, got, err)
				}
				if got, err := s.Get(t.Context(), "old", 0, 9); err != nil || string(got) != "old" {
					t.Errorf("%s: read %q, %v", folder, got, err)
				}
			}
			put(t, open(t, "s3://b-1//fresh//x/"), "a")
			for _, address := range []string{"s3://b-1//fresh//x/", "s3://b-1/fresh/x"} {
				if got, err := list(t.Context(), open(t, address)); err != nil || !slices.Equal(got, []string{"a"}) {
					t.Errorf("%s has %q, %v", address, got, err)
				}
			}
		})
	}
}

// isSigned reports whether the key of serve has signed a request as it arrived, by Signature Version 4.
func isSigned(r *http.Request, region string) bool {
	_, rest, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
	names, signature, _ := strings.Cut(rest, ", Signature=")
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for name := range strings.SplitSeq(names, ";") {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+value)
	}
	request := strings.Join(append(lines, "", names, r.Header.Get("X-Amz-Content-Sha256")), "\n")
	date := r.Header.Get("X-Amz-Date")
	day, _, _ := strings.Cut(date, "T")
	scope := []string{day, region, "s3", "aws4_request"}
	sum := []byte("AWS4secret")
	for _, text := range append(scope, fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, strings.Join(scope, "/"), sha256.Sum256([]byte(request)))) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(text))
		sum = mac.Sum(nil)
	}
	return signature == fmt.Sprintf("%x", sum)
}

func TestEndpointWithPath(t *testing.T) {
	url := serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
		region := "eu-west-3"
		if r.URL.Query().Has("location") {
			region = "us-east-1"
		}
		rest, below := strings.CutPrefix(r.URL.Path, "/storage/v1 s3/")
		switch {
		case !below:
			http.NotFound(w, r)
		case !isSigned(r, region), r.Header.Get("X-Amz-Security-Token") != "token", strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING"):
			refuse(w, http.StatusForbidden, "SignatureDoesNotMatch")
		case r.URL.Query().Has("location"):
			_, _ = io.WriteString(w, "<LocationConstraint>eu-west-3</LocationConstraint>")
		default:
			r.URL.Path = "/" + rest
			return false
		}
		return true
	}))
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_SESSION_TOKEN", "token")
	t.Setenv("AWS_ENDPOINT_URL", url+"/storage/v1%20s3/")
	storetest.Run(t, open(t, "s3://b-1/a b+c=ü"))
	t.Setenv("AWS_ENDPOINT_URL", url+"/console")
	_, err := list(t.Context(), open(t, "s3://b-1"))
	wantError(t, err, url+"/console", "check the path")
}

func TestHostStyle(t *testing.T) {
	url := serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.Host, "b-1.storage.test:") {
			refuse(w, http.StatusForbidden, "PathStyleDomainForbidden")
			return true
		}
		r.URL.Path = "/b-1" + r.URL.Path
		return false
	}))
	for style, says := range map[string]string{"virtual": "has no host name", "dns": "want virtual, path or auto"} {
		t.Setenv("AWS_S3_ADDRESSING_STYLE", style)
		if _, err := s3.Open("s3://b-1"); !errors.Is(err, s3.ErrAddress) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", style, err)
		}
	}
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_ENDPOINT_URL", strings.Replace(url, "127.0.0.1", "storage.test", 1))
	for _, style := range []string{"", "path"} {
		t.Setenv("AWS_S3_ADDRESSING_STYLE", style)
		_, err := list(t.Context(), open(t, "s3://b-1"))
		wantError(t, err, "set AWS_S3_ADDRESSING_STYLE=virtual")
	}
	t.Setenv("AWS_S3_ADDRESSING_STYLE", "Virtual")
	storetest.Run(t, open(t, "s3://b-1/x"))
}

// A list that is not complete ends with an error, although the storage has answered 200.
func TestBrokenLists(t *testing.T) {
	const page = "<ListBucketResult><Contents><Key>x/a</Key></Contents>"
	for body, says := range map[string]string{
		"":                 "sent no list of objects",
		`{"objects":[]}`:   "sent no list of objects",
		page + "<Contents": "unexpected EOF",
		"<!DOCTYPE html><html><p>Log in</p></html>":                                 "sent <html>",
		"<Error><Code>InternalError</Code></Error>":                                 "sent <Error>",
		"<ListAllMyBucketsResult></ListAllMyBucketsResult>":                         "AWS_S3_ADDRESSING_STYLE",
		page + "<IsTruncated>true</IsTruncated></ListBucketResult>":                 "continuation token",
		page + "<Contents><Key>other</Key></Contents></ListBucketResult>":           `lists "other"`,
		page + "<IsTruncated>true</IsTruncated>" + nextPage + "</ListBucketResult>": "refused",
	} {
		serve(t, before(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("continuation-token") {
				refuse(w, http.StatusNotFound, "NoSuchKey")
			} else {
				_, _ = io.WriteString(w, body)
			}
			return true
		}))
		_, err := list(t.Context(), open(t, "s3://b-1/x"))
		wantError(t, err, says)
	}
}

const nextPage = "<NextContinuationToken>next</NextContinuationToken>"

func TestCanceledList(t *testing.T) {
	serve(t, before(func(w http.ResponseWriter, _ *http.Request) bool {
		_, _ = io.WriteString(w, "<ListBucketResult><Contents><Key>a</Key></Contents><IsTruncated>true</IsTruncated>"+nextPage+"</ListBucketResult>")
		return true
	}))
	s := open(t, "s3://b-1")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last error
	for _, last = range s.List(ctx, "") {
		cancel() // between two pages
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("the list ended with %v", last)
	}
	if _, err := backup.Verify(ctx, s, "", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("verify: %v", err)
	}
}

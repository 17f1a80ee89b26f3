//go:build long

package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

func (a apiClient) blobs() string {
	return "http://" + a.node.HTTPAddr() + httpapi.OperationsPath + "/blobs"
}

// someFile has more pieces than a reader holds, and begins like a web page.
func someFile() string {
	content := make([]byte, 6*history.BlobPieceBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // never fails
	return "<html>" + string(content) + "end"
}

func (a apiClient) upload(method, query, content string, headers ...string) (name string) {
	a.t.Helper()
	got := a.want(method+" "+a.blobs()+query+" "+content, 200, fmt.Sprintf(`{"blob":"reprise-blob-…","size":%d}`, len(content)), headers...)
	httpapi.CheckAnswer(a.t, "blobs", got.status, got.body)
	return strings.Split(got.body, `"`)[3]
}

// rawUpload sends headers and a body as they are, ends its side of the connection if closes is set, and returns the answer.
func (a apiClient) rawUpload(rest string, closes bool) reply {
	conn := must(net.Dial("tcp", a.node.HTTPAddr())).(*net.TCPConn)
	defer conn.Close()
	must(io.WriteString(conn, "PUT /api/v1/blobs HTTP/1.1\r\nHost: localhost\r\n"+rest))
	if closes {
		must(0, conn.CloseWrite())
	}
	got := must(http.ReadResponse(bufio.NewReader(conn), nil))
	return reply{got.StatusCode, got.Header, strings.TrimSpace(string(must(io.ReadAll(got.Body))))}
}

func TestBlobs(t *testing.T) {
	t.Parallel()
	a, file := start(t, config(t, "n1"), registry(new(sync.Map))), someFile()
	name := a.upload("POST", "", file, "Content-Type: application/x-www-form-urlencoded")
	url, tag := a.blobs()+"/"+name, `"`+name+`"`

	for _, c := range []struct {
		method, header string
		status         int
		body           string
	}{
		{"GET", "Accept: text/html", 200, file},
		{"HEAD", "Accept: */*", 200, ""},
		{"GET", "Range: bytes=-3", 206, "end"},
		{"GET", "Range: bytes=0-1,5-6", 200, file},
		{"GET", "If-None-Match: " + tag, 304, ""},
	} {
		got := a.do(c.method+" "+url, c.header)
		if got.status != c.status || got.body != c.body || got.header.Get("ETag") != tag {
			t.Errorf("%s with %s: %d, %d bytes, %v", c.method, c.header, got.status, len(got.body), got.header)
		}
		for header, want := range map[string]string{
			"Content-Type": "application/octet-stream", "Content-Disposition": "attachment; filename=" + name + ".bin",
			"X-Content-Type-Options": "nosniff", "Cache-Control": "no-store", "Content-Length": fmt.Sprint(len(file)),
		} {
			if c.status == 200 && got.header.Get(header) != want {
				t.Errorf("%s: %s is %q, want %q", c.method, header, got.header.Get(header), want)
			}
		}
	}
	a.want("GET "+url, 416, "…", fmt.Sprintf("Range: bytes=%d-", len(file)))
	a.want("GET "+a.blobs()+"/"+a.upload("PUT", "", ""), 200, "")
	chunked := a.rawUpload("Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", false)
	a.want("GET "+a.blobs()+"/"+strings.Split(chunked.body, `"`)[3], 200, "abc")
	content := must(a.node.Client().OpenBlob(t.Context(), reprise.Blob(name)))
	defer content.Close()
	if string(must(io.ReadAll(content))) != file {
		t.Error("a client reads other bytes")
	}

	a.want("GET "+url+"?taskHub=other", 404, `{"code":"not-found",…no such blob in task hub \"other\"…`)
	a.want("GET "+url+"0", 404, `{"code":"not-found",…size…`)
	a.want("GET "+url+"?hub=other", 400, `…a parameter is unknown…`)
	a.want("GET "+a.blobs()+"/scan.pdf", 400, `…is not the name of a blob…`)
	a.want("PUT "+a.blobs()+"/scan.pdf x", 404, `{"code":"no-route",…without a final slash…`)
	a.want("POST "+a.blobs()+" x", 400, `…it is a form…`, "Content-Type: multipart/form-data; boundary=b")
	a.want("PUT "+a.blobs()+" x", 400, `…Content-Range…`, "Content-Range: bytes 1-1/2")
	a.want("POST "+a.blobs()+" x", 403, "…another site…", "Origin: http://other.example")
	a.want("GET "+url, 403, "…another site…", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: image")
	if got := a.rawUpload(fmt.Sprintf("Content-Length: %d\r\n\r\n", history.MaxBlobBytes+1), false); !got.is(413, `{"code":"too-large",…1 GiB"}`) {
		t.Errorf("without a byte of a file that is too large: %v", got)
	}
	for _, cut := range []string{"Content-Length: 5\r\n\r\nab", "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"} {
		if got := a.rawUpload(cut, true); !got.is(400, "…not a whole file…") {
			t.Errorf("%q: %v", cut, got)
		}
	}
}

// stoppingWriter stops the API when an answer begins.
type stoppingWriter struct {
	*httptest.ResponseRecorder
	stop func()
}

func (w stoppingWriter) WriteHeader(int) { w.stop() }

// A middleware may drop the Content-Length, so a short answer would not be enough.
func TestAFailedDownloadIsAborted(t *testing.T) {
	t.Parallel()
	a := start(t, config(t, "n1"), registry(new(sync.Map)))
	r := httptest.NewRequest("GET", a.blobs()+"/"+a.upload("PUT", "", someFile()), nil)
	r.RemoteAddr = "127.0.0.1:1"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	defer func() {
		if got := recover(); got != http.ErrAbortHandler {
			t.Errorf("the handler has ended with %v", got)
		}
	}()
	a.node.HTTPOperations().ServeHTTP(stoppingWriter{httptest.NewRecorder(), cancel}, r.WithContext(ctx))
}

func TestBlobsOfATaskHubThatEncrypts(t *testing.T) {
	t.Parallel()
	r := reprise.NewRegistry(reprise.WithCodec(must(encryption.FromText("encrypt " + envelope.NewKey()))))
	reprise.Bind(r, shout, func(_ *reprise.Orchestration, s string) (string, error) { return s, nil })
	a := start(t, config(t, "n1"), r)
	b := must(a.node.Client().WriteBlob(t.Context(), strings.NewReader("secret")))
	a.poll("PUT "+a.blobs()+" plain", 400, "…is not encrypted…--accept-plain…")
	a.want("GET "+a.blobs()+"/"+string(b), 409, `{"code":"refused",…--payload-key"}`)
}

func TestRolesAndAuditOfBlobs(t *testing.T) {
	t.Parallel()
	token, hash := access.NewToken()
	cfg := config(t, "n1")
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	must(0, os.WriteFile(cfg.AccessFile, fmt.Appendf(nil, "callers: [{name: alice, token: %q, roles: {default: read, in: work, both: operate}}]", hash), 0o600))
	a, bearer := start(t, cfg, registry(new(sync.Map))), "Authorization: Bearer "+token

	a.want("PUT "+a.blobs()+" x", 401, "…")
	a.want("PUT "+a.blobs()+" x", 403, "…role work…", bearer)
	in, both := a.upload("PUT", "?taskHub=in", "x", bearer), a.upload("POST", "?taskHub=both&code="+token, "y")
	a.want("GET "+a.blobs()+"/"+in+"?taskHub=in", 403, "…role read…", bearer)
	a.want("GET "+a.blobs()+"/"+both+"?taskHub=both", 401, "…")
	a.want("GET "+a.blobs()+"/"+both+"?taskHub=both", 200, "y", bearer)

	must(0, a.node.Stop(t.Context()))
	var got []string
	for line := range strings.Lines(string(must(os.ReadFile(filepath.Join(cfg.DataDir, "audit.log"))))) {
		var r access.Record
		if must(0, json.Unmarshal([]byte(line), &r)); r.Caller != "" {
			got = append(got, fmt.Sprintf("%s/%s %s", r.TaskHub, r.Blob, r.Result))
		}
	}
	if want := []string{
		"default/ denied", "in/ began", "in/" + in[:history.BlobIDBytes] + " ok", "both/ began", "both/" + both[:history.BlobIDBytes] + " ok", "in/ denied",
	}; !slices.Equal(got, want) {
		t.Errorf("the audit log has\n%q, want\n%q", got, want)
	}
}

//go:build long

package console_test

import (
	"cmp"
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

// upload sends a file with the type that would make it a form. A size that is not 0 replaces the true one.
func (s *site) upload(content string, size int64) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodPut, "http://localhost/admin/flows/blob?hub=shop", strings.NewReader(content)), httptest.NewRecorder()
	r.RemoteAddr, r.ContentLength = "127.0.0.1:1", cmp.Or(size, r.ContentLength)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	s.handler.ServeHTTP(w, r)
	return w
}

func TestBlobs(t *testing.T) {
	withSite(t, func(s *site) {
		s.dialog("action=start", `data-url="./blob?hub=shop"`)
		content := strings.Repeat("<blink>", 300_000) // more than a form may have
		name := s.upload(content, 0).Body.String()
		view := "blob?hub=shop&name=" + name
		if w := s.ask(view, nil); w.Body.String() != content || w.Header().Get("Content-Disposition") != "attachment; filename="+name+".bin" {
			t.Fatalf("%.100q: %v, %.300s", name, w.Header(), w.Body)
		}

		s.start("a", `"`+name+`"`)
		s.must(client.Raise(s.t.Context(), s.client, "a", goOn, name))
		s.must(s.client.SignalEntity(s.t.Context(), "@board@1", "write", fmt.Appendf(nil, `[%q, %[1]q]`, name)))
		s.must(s.client.SignalEntity(s.t.Context(), "@board@2", "write", fmt.Appendf(nil, `[%q,%q]`, strings.Repeat(" ", 16<<10-len(name)-4), name)))
		link := fmt.Sprintf(`href="./%s">Download %s… (2.1 MB)`, view, name[13:21])
		for page, want := range map[string]int{
			"instance?id=a": 2, "instance?id=a&view=history": 5, "entity?id=@board@1": 1,
			"entity?id=@board@2": 0, // the last digit of the name is cut off
		} {
			if got := html.UnescapeString(s.ask(page+"&hub=shop", nil).Body.String()); strings.Count(got, link) != want || strings.Count(got, "./blob?") != want {
				t.Errorf("%s: want %d downloads in %s", page, want, got)
			}
		}

		s.expect(s.ask("blob?name="+name, nil), http.StatusNotFound, `no such blob in task hub "default"`)
		if w := s.upload("x", history.MaxBlobBytes+1); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "at most 1 GiB") {
			t.Errorf("a file that is too large: %d %s", w.Code, w.Body)
		}

		s.handler = console.New(s.client.WithoutPayloads())
		if got := s.ask("instance?hub=shop&id=a", nil); got.Code != http.StatusOK || strings.Contains(got.Body.String(), "./blob?") {
			t.Errorf("without payloads: %d %s", got.Code, got.Body)
		}
		if w := s.ask(view, nil); w.Code == http.StatusOK {
			t.Error("a console without payloads sends a blob")
		}
	})
}

func TestEncryptedBlobs(t *testing.T) {
	withSite(t, func(s *site) {
		codec, err := encryption.FromText("encrypt " + envelope.NewKey())
		s.must(err)
		withKey := site{t: s.t, handler: console.New(s.client.UsingCodec(codec))}
		view := "blob?hub=shop&name=" + withKey.upload("secret", 0).Body.String()
		if got := withKey.ask(view, nil).Body.String(); got != "secret" {
			t.Errorf("with the key: %s", got)
		}
		s.expect(s.ask(view, nil), http.StatusConflict, "the payload key is missing")
	})
}

// cancelingWriter ends its request when the answer begins.
type cancelingWriter struct {
	*httptest.ResponseRecorder
	cancel func()
}

func (w cancelingWriter) WriteHeader(int) { w.cancel() }

func TestAFailedDownloadIsAborted(t *testing.T) {
	withSite(t, func(s *site) {
		name := s.upload(strings.Repeat("x", 2*history.BlobPieceBytes), 0).Body.String()
		ctx, cancel := context.WithCancel(s.t.Context())
		defer cancel()
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/admin/flows/blob?hub=shop&name="+name, nil)
		r.RemoteAddr = "127.0.0.1:1"
		defer func() {
			if got := recover(); got != http.ErrAbortHandler {
				t.Errorf("the handler has ended with %v", got)
			}
		}()
		s.handler.ServeHTTP(cancelingWriter{httptest.NewRecorder(), cancel}, r)
	})
}

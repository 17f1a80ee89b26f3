//go:build long

package sse_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/sse"
)

var (
	tokens = reprise.NewStream[string]("tokens")
	ask    = reprise.NewActivity[string, string]("ask", reprise.Retry(2, time.Second))
	chat   = reprise.NewOrchestrator[string, string]("chat")
)

// gobCodec has payloads that a browser cannot read.
type gobCodec struct{}

func (gobCodec) Encode(v any) ([]byte, error) {
	var data bytes.Buffer
	err := gob.NewEncoder(&data).Encode(v)
	return data.Bytes(), err
}

func (gobCodec) Decode(data []byte, v any) error {
	return gob.NewDecoder(bytes.NewReader(data)).Decode(v)
}

// startChat starts the instance "a", whose first attempt writes and fails a minute later.
func startChat(t *testing.T) *client.Client {
	r := reprise.NewRegistry(reprise.WithCodec(gobCodec{}))
	reprise.Bind(r, ask, func(ctx context.Context, _ string) (string, error) {
		if reprise.Attempt(ctx).Number > 1 {
			return "", tokens.Write(ctx, "right\n")
		}
		err := tokens.Write(ctx, "wrong")
		time.Sleep(time.Minute) // of the bubble's time: readers see the item
		return "", errors.Join(err, reprise.NewError("refused", "cut off"))
	})
	reprise.Bind(r, chat, func(o *reprise.Orchestration, in string) (string, error) {
		if err := tokens.Publish(o, "searching"); err != nil {
			return "", err
		}
		return ask.Call(o, in)
	})
	c := reprisetest.Start(t, r).Client()
	if _, err := client.Run(t.Context(), c, chat, "", client.WithID("a")); err != nil {
		t.Fatal(err)
	}
	return c
}

var event = regexp.MustCompile(`id: (.*)\nevent: (.*)\ndata: .*?(?:"(?:value|status)":(.*))?}\n\n`)

// events returns the IDs of the events in an answer, and their names with their values.
func events(w *httptest.ResponseRecorder) (ids []string, all string) {
	for _, m := range event.FindAllStringSubmatch(w.Body.String(), -1) {
		ids, all = append(ids, m[1]), all+" "+m[2]+m[3]
	}
	return ids, strings.TrimSpace(all)
}

func get[T any](c *client.Client, id history.InstanceID, s reprise.Stream[T], query, lastID string, opts ...client.ReadOption) (*httptest.ResponseRecorder, error) {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/"+query, nil)
	r.Header.Set("Last-Event-ID", lastID)
	return w, sse.Serve(w, r, c, id, s, opts...)
}

func TestServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startChat(t)
		w, err := get(c, "a", tokens, "", "")
		ids, got := events(w)
		if want := `item"searching" item"wrong" retract item"right\n" end"Completed"`; got != want || err != nil {
			t.Fatalf("got %s, %v; want %s\n%s", got, err, want, w.Body)
		}
		w, err = get(c, "a", tokens, "?after="+ids[0], ids[1])
		if _, got := events(w); got != `retract item"right\n" end"Completed"` || err != nil {
			t.Errorf("a reader that comes back gets %s, %v", got, err)
		}
		if w, err = get(c, "a", tokens, "", ids[4]); w.Code != 204 || err != nil {
			t.Errorf("a reader that comes back after the end gets %d, %v", w.Code, err)
		}
	})
}

func TestFinalOnly(t *testing.T) {
	for query, opts := range map[string][]client.ReadOption{"?final=true": nil, "?final=false": {client.FinalOnly()}} {
		synctest.Test(t, func(t *testing.T) {
			w, err := get(startChat(t), "a", tokens, query, "", opts...)
			if _, got := events(w); got != `item"searching" item"right\n" end"Completed"` || err != nil {
				t.Errorf("%s: got %s, %v", query, got, err)
			}
		})
	}
}

func TestErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startChat(t)
		for _, bad := range []struct {
			id     history.InstanceID
			query  string
			status int
		}{{"secret", "", 404}, {"secret/", "", 400}, {"", "", 400}, {"a", "?after=secret", 400}, {"a", "?after=%ff", 400}} {
			w, err := get(c, bad.id, tokens, bad.query, "")
			if w.Code != bad.status || err == nil || strings.Contains(w.Body.String(), "secret") {
				t.Errorf("%v: got %d %s, %v", bad, w.Code, w.Body, err)
			}
		}
		time.Sleep(2 * time.Minute) // of the bubble's time: until the instance has ended
		w, err := get(c, "a", reprise.NewStream[int]("tokens"), "", "")
		if _, undecodable := errors.AsType[*reprise.PayloadError](err); w.Code != 500 || !undecodable {
			t.Errorf("with the wrong type: %d %s, %v", w.Code, w.Body, err)
		}
	})
}

func TestServeWaitsForTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startChat(t)
		time.AfterFunc(5*time.Second, func() {
			if _, err := client.Run(t.Context(), c, chat, "", client.WithID("late")); err != nil {
				t.Error(err)
			}
		})
		w, err := get(c, "late", tokens, "?final=true", "")
		ids, got := events(w)
		if got != `item"searching" item"right\n" end"Completed"` || err != nil {
			t.Fatalf("got %d %s, %v", w.Code, got, err)
		}
		began := time.Now()
		if w, _ := get(c, "purged", tokens, "", ids[0]); w.Code != 404 || time.Since(began) > time.Second {
			t.Errorf("a reader with a cursor got %d after %v", w.Code, time.Since(began))
		}
	})
}

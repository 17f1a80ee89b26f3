package workerconn

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

type calls = map[Method]func(context.Context, []byte) ([]byte, error)

// connected returns a node's side, and a function that cuts the stream. ended gets why the worker's side has ended.
func connected(t *testing.T, worker Handlers) (node *Conn, cut func(), ended <-chan error) {
	ctx, cut := context.WithCancel(t.Context())
	a, b := Pipe(ctx)
	node, reasons := New(t.Context(), a), make(chan error, 2)
	go node.Run(Handlers{})
	go func() { reasons <- New(t.Context(), b).Run(worker) }()
	return node, cut, reasons
}

func TestCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, _, _ := connected(t, Handlers{Calls: calls{
			"echo": func(_ context.Context, b []byte) ([]byte, error) { return b, nil },
			"fail": func(context.Context, []byte) ([]byte, error) { return nil, errors.New("no") },
			"long": func(context.Context, []byte) ([]byte, error) { return make([]byte, MaxBodyBytes+1), nil },
		}})
		if got, err := node.Call(t.Context(), "echo", []byte("x")); string(got) != "x" || err != nil {
			t.Errorf("echo: got %q, %v", got, err)
		}
		for method, want := range map[Method]string{"fail": "no", "long": "too long", "other": "does not know"} {
			if _, err := node.Call(t.Context(), method, nil); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want an error with %q", method, err, want)
			}
		}
	})
}

func TestAHandlerEndsWithItsCallerAndItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		returned := make(chan struct{})
		node, cut, _ := connected(t, Handlers{Calls: calls{"wait": func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			returned <- struct{}{}
			return nil, nil
		}}})
		check := func(ctx context.Context, end func(), want error) {
			failed := make(chan error)
			go func() { _, err := node.Call(ctx, "wait", nil); failed <- err }()
			synctest.Wait()
			end()
			<-returned
			if err := <-failed; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		ctx, giveUp := context.WithCancel(t.Context())
		check(ctx, giveUp, context.Canceled)
		check(t.Context(), cut, ErrLost)
	})
}

func TestNotesKeepTheirOrderUntilAnUnknownOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []byte
		node, _, ended := connected(t, Handlers{Notes: map[Method]func([]byte) error{
			"add": func(b []byte) error { got = append(got, b[0]); return nil },
		}})
		for i, method := range []Method{"add", "add", "add", "other", "add"} {
			if err := node.Note(method, slices.Repeat([]byte{byte(i)}, 1+i*messageBytes/3)); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-ended; !strings.Contains(err.Error(), `unknown note "other"`) || !slices.Equal(got, []byte{0, 1, 2}) {
			t.Errorf("got notes %v, and then %v", got, err)
		}
	})
}

func TestTheQueueHasABound(t *testing.T) {
	a, _ := Pipe(t.Context())
	c, body := New(t.Context(), a), make([]byte, 1<<20)
	sent := 0
	for ; sent <= maxQueuedBytes && c.Note("n", body) == nil; sent += len(body) {
	}
	if err := c.Note("n", body); !errors.Is(err, ErrBusy) || sent < MaxBodyBytes {
		t.Errorf("after %d bytes: got %v, want %v", sent, err, ErrBusy)
	}
}

package rpc

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

// twoEndpoints returns the endpoints of the nodes a and b.
func twoEndpoints(t *testing.T) (a, b *Endpoint) {
	calls, network := new(sync.WaitGroup), peer.NewMemory(1)
	t.Cleanup(calls.Wait)
	return New(t.Context(), network.Node("a"), calls), New(t.Context(), network.Node("b"), calls)
}

// checkWire makes a call, and checks the values at both ends and the bytes between them.
func checkWire[Q, A any](t *testing.T, encoding Encoding, request Q, requestBytes string, answer A, answerBytes string) {
	synctest.Test(t, func(t *testing.T) {
		a, b := twoEndpoints(t)
		m := Declare[Q, A]("test/wire", encoding)
		m.Handle(b, func(_ context.Context, from peer.NodeID, got Q) (A, error) {
			if from != "a" || !reflect.DeepEqual(got, request) {
				t.Errorf("the handler got %v from %s, want %v from a", got, from, request)
			}
			return answer, nil
		})
		tap := CallerFunc(func(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
			back, err := a.Call(ctx, to, method, body)
			if method != "test/wire" || string(body) != requestBytes || string(back) != answerBytes {
				t.Errorf("%s sent %q and got %q, want %q and %q", method, body, back, requestBytes, answerBytes)
			}
			return back, err
		})
		if got, err := m.Call(t.Context(), tap, "b", request); err != nil || !reflect.DeepEqual(got, answer) {
			t.Errorf("the answer is %v, %v; want %v", got, err, answer)
		}
	})
}

// A method adds no byte of its own, so nodes of an earlier release understand it.
func TestMethodsOnTheWire(t *testing.T) {
	type group struct{ N int }
	checkWire(t, JSON, group{7}, `{"N":7}`, []string{"x"}, `["x"]`)
	checkWire(t, Msgpack, group{7}, "\x81\xa1N\x07", true, "\xc3")
	checkWire(t, Msgpack, any(nil), "\xc0", (*group)(nil), "\xc0")
	checkWire(t, JSON, None(nil), "", None(nil), "")
	checkWire(t, Verbatim, peer.NodeID("n\xff"), "n\xff", []byte{0, 1}, "\x00\x01")
	checkWire(t, JSON.AnsweredIn(Verbatim), "x", `"x"`, "", "")
}

func TestErrorsOfMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := twoEndpoints(t)
		m := Declare[int, []int]("test/errors", JSON)
		m.Handle(b, func(ctx context.Context, _ peer.NodeID, n int) ([]int, error) {
			switch n {
			case 1:
				return []int{1}, ErrNotReady
			case 2:
				<-ctx.Done()
			}
			return []int{1, 1000}, ctx.Err()
		})
		if answer, err := m.Call(t.Context(), a, "b", 1); answer != nil || !errors.Is(err, ErrNotReady) {
			t.Errorf("a handler that fails: %v, %v", answer, err)
		}
		if _, err := m.Call(t.Context(), a.Within(time.Second), "b", 2); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a handler that waits: %v", err)
		}
		_, err := Declare[string, []int](m.Name(), JSON).Call(t.Context(), a, "b", "one")
		if err == nil || !strings.Contains(err.Error(), "decode the request for test/errors") {
			t.Errorf("a request of another type: %v", err)
		}
		answer, err := Declare[int, []int8](m.Name(), JSON).Call(t.Context(), a, "b", 0)
		if answer != nil || err == nil || !strings.Contains(err.Error(), "decode the answer of b to test/errors") {
			t.Errorf("an answer of which only the beginning fits: %v, %v", answer, err)
		}
	})
}

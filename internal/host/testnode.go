package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/reprisetest"
)

// runTest serves a guest that has asked for a node in memory. It returns the first error of a pipe.
func runTest(outside *guest, log *slog.Logger) error {
	outside.send(frame{Op: "hello", Version: layout.Release})
	return simulate(outside, func(t *testing.T, g *guest) error {
		b := &testBackend{test: &guestTest{TB: t, log: log}, started: make(chan struct{}), settling: make(chan struct{}, 1)}
		b.test.failed, b.test.fail = context.WithCancelCause(context.Background())
		b.stopped, b.stop = context.WithCancelCause(context.Background())
		s := newSession(g, b, reprise.JSON, log)
		s.handlers["sleep"], s.handlers["now"] = b.sleep, tellTime
		for name, handle := range s.handlers {
			switch name {
			case "serve":
				s.handlers[name] = b.keepError(handle)
			case "stop":
			default:
				s.handlers[name] = b.watched(handle)
			}
		}
		return s.run(nil)
	})
}

// testBackend is the [backend] of a test. It has one node, which serve starts.
type testBackend struct {
	test     *guestTest
	node     *reprisetest.Node
	started  chan struct{}   // is closed when node is set
	stopped  context.Context // its cause is the error for later requests
	stop     context.CancelCauseFunc
	settling chan struct{} // has a value during synctest.Wait, which allows one caller
}

// keepError gives the error of serve, such as a wrong binding, to the requests that follow it.
func (b *testBackend) keepError(serve func(*request) (json.RawMessage, error)) func(*request) (json.RawMessage, error) {
	return func(r *request) (json.RawMessage, error) {
		_, err := serve(r)
		b.stop(cmp.Or(err, errTestOver))
		return nil, err
	}
}

var errTestOver = invalid(errors.New("the node of this test has stopped"))

func (b *testBackend) serve(ctx context.Context, s serving) error {
	if b.stopped.Err() != nil {
		return errTestOver
	}
	t, ended := b.test, make(chan struct{})
	go func() { // Fatalf ends the goroutine
		defer close(ended)
		b.node = reprisetest.Start(t, s.registry, reprisetest.Labels(s.spec.Labels))
	}()
	<-ended
	defer t.cleanUp()
	if b.node != nil {
		close(b.started)
		s.connected(nil)
		<-ctx.Done()
		b.stop(errTestOver)
		b.settle() // a turn that is under way may still park its run
	}
	return t.untold()
}

// awaitNode lets a guest send requests right after serve.
func (b *testBackend) awaitNode() error {
	select {
	case <-b.started:
	case <-b.stopped.Done():
	case <-time.After(time.Hour): // of simulated time; a start takes seconds
		return invalid(errors.New("the test has no node; send serve first"))
	}
	return context.Cause(b.stopped)
}

// client needs [testBackend.awaitNode] first.
func (b *testBackend) client() (*client.Client, error) { return b.node.Client(), nil }

// watched makes a request of the test fail with the first fault that the node has found.
func (b *testBackend) watched(handle func(*request) (json.RawMessage, error)) func(*request) (json.RawMessage, error) {
	return func(r *request) (json.RawMessage, error) {
		if r.attempt != nil {
			return handle(r)
		}
		if err := b.awaitNode(); err != nil {
			return nil, err
		}
		t := b.test
		if t.Failed() {
			return nil, t.tell()
		}
		defer context.AfterFunc(t.failed, r.cancel)()
		body, err := handle(r)
		if t.Failed() {
			return nil, t.tell()
		}
		return body, err
	}
}

type sleepParams struct {
	Duration span `json:"duration"`
}

// sleep returns when the time has passed, and all work is done that was due by then.
func (b *testBackend) sleep(r *request) (json.RawMessage, error) {
	var p sleepParams
	if err := decodeStrictly(r.params, &p); err != nil {
		return nil, invalid(fmt.Errorf("read the duration of sleep: %w", err))
	}
	if p.Duration < 0 {
		return nil, invalid(fmt.Errorf("sleep for %v: time cannot go back", p.Duration.get()))
	}
	if !chans.Sleep(r.ctx, p.Duration.get()) {
		return nil, context.Cause(r.ctx)
	}
	b.settle()
	return nil, nil
}

// settle returns when nothing is left to do at this time.
func (b *testBackend) settle() {
	b.settling <- struct{}{}
	synctest.Wait()
	<-b.settling
}

func tellTime(*request) (json.RawMessage, error) { return json.Marshal(time.Now().UnixMilli()) }

// guestTest stands for the guest's test where [reprisetest] wants one of Go. It is safe for concurrent use.
type guestTest struct {
	testing.TB
	log    *slog.Logger
	failed context.Context // its cause is the first fault
	fail   context.CancelCauseFunc

	mu       sync.Mutex // guards the fields below
	told     bool       // a request has failed with the fault
	cleanups []func()
}

// tell returns the fault for a request.
func (t *guestTest) tell() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.told = true
	return context.Cause(t.failed)
}

// untold returns the fault, if there is one that the guest does not know.
func (t *guestTest) untold() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.told {
		return nil
	}
	return context.Cause(t.failed)
}

func (t *guestTest) cleanUp() {
	t.mu.Lock()
	all := t.cleanups
	t.mu.Unlock()
	for _, fn := range slices.Backward(all) {
		fn()
	}
}

// Cleanup implements [testing.TB].
func (t *guestTest) Cleanup(fn func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, fn)
}

// Errorf implements [testing.TB].
func (t *guestTest) Errorf(format string, args ...any) {
	t.fail(api.Errorf(api.CodeRefused, "%s", withoutGo(fmt.Sprintf(format, args...))))
}

// Fatalf implements [testing.TB].
func (t *guestTest) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	runtime.Goexit()
}

// Failed implements [testing.TB].
func (t *guestTest) Failed() bool { return t.failed.Err() != nil }

// Log implements [testing.TB]. It gets the node's warnings.
func (t *guestTest) Log(args ...any) { t.log.Warn(fmt.Sprint(args...)) }

// Logf implements [testing.TB].
func (t *guestTest) Logf(format string, args ...any) { t.Log(withoutGo(fmt.Sprintf(format, args...))) }

// withoutGo removes the lines of advice from a text of [reprisetest] that only a test in Go can follow.
func withoutGo(text string) string {
	lines := slices.DeleteFunc(strings.Split(strings.TrimPrefix(text, "reprisetest: "), "\n"), func(line string) bool {
		return strings.Contains(line, "= reprise.NewError(") || strings.Contains(line, "with reprise.NonRetryable") || strings.Contains(line, "pass reprisetest.")
	})
	return strings.TrimSuffix(strings.Join(lines, "\n"), ":")
}

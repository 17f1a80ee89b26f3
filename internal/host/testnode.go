package host

import (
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
		b := &testBackend{t: t, log: log, settling: make(chan struct{}, 1)}
		s := newSession(g, b, reprise.JSON, log)
		s.handlers["sleep"], s.handlers["now"] = b.sleep, tellTime
		for name, handle := range s.handlers {
			if name != "serve" && name != "stop" {
				s.handlers[name] = b.watched(handle)
			}
		}
		return s.run(nil)
	})
}

// testBackend is the [backend] of a test. Each serve gets a new node.
type testBackend struct {
	t        *testing.T
	log      *slog.Logger
	settling chan struct{} // has a value during synctest.Wait, which allows one caller

	mu   sync.Mutex // guards test
	test *guestTest // nil unless a node runs
}

func (b *testBackend) serve(ctx context.Context, s serving) error {
	t := &guestTest{TB: b.t, log: b.log}
	t.failed, t.fail = context.WithCancelCause(context.Background())
	started := make(chan struct{})
	go func() { // Fatalf ends the goroutine
		defer close(started)
		t.node = reprisetest.Start(t, s.registry, reprisetest.Labels(s.spec.Labels))
	}()
	<-started
	defer t.cleanUp()
	if t.node != nil {
		b.set(t)
		defer b.set(nil)
		s.connected(nil)
		<-ctx.Done()
	}
	return t.untold()
}

func (b *testBackend) set(t *guestTest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.test = t
}

func (b *testBackend) running() (*guestTest, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.test == nil {
		return nil, invalid(errors.New("the node of this test does not run; make calls after its start, and before its end"))
	}
	return b.test, nil
}

func (b *testBackend) client() (*client.Client, error) {
	t, err := b.running()
	if err != nil {
		return nil, err
	}
	return t.node.Client(), nil
}

// watched makes a request of the test fail with the first fault that the node has found.
func (b *testBackend) watched(handle func(*request) (json.RawMessage, error)) func(*request) (json.RawMessage, error) {
	return func(r *request) (json.RawMessage, error) {
		if r.attempt != nil {
			return handle(r)
		}
		t, err := b.running()
		if err != nil {
			return nil, err
		}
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
	b.settling <- struct{}{}
	synctest.Wait()
	<-b.settling
	return nil, nil
}

func tellTime(*request) (json.RawMessage, error) { return json.Marshal(time.Now().UnixMilli()) }

// guestTest stands for the guest's test where [reprisetest] wants one of Go. It is safe for concurrent use.
type guestTest struct {
	testing.TB
	log    *slog.Logger
	node   *reprisetest.Node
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

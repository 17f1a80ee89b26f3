package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/private"
)

// watchdog fails the test, and ends the client's calls, when further waiting is of no use.
type watchdog struct {
	n *Node

	mu    sync.Mutex // guards the fields below
	over  bool       // the test has ended
	first error
	calls map[int]openCall
	next  int // key of the next call
}

// openCall is a call under way.
type openCall struct {
	cancel context.CancelCauseFunc
	began  time.Time
	awaits history.InstanceID // empty if the call has a deadline of its own
}

// fail fails the test, and with it the calls under way and all later ones.
func (w *watchdog) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return
	}
	w.n.t.Errorf("reprisetest: %v", err)
	if w.first == nil {
		w.first = err
	}
	for _, call := range w.calls {
		call.cancel(err)
	}
}

// log writes a line of the node's log to the log of the test.
func (w *watchdog) log(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.over {
		w.n.t.Log("node: " + line)
	}
}

// end is called when the test has ended. A testing.TB must not be used after that.
func (w *watchdog) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
}

// begin returns the context of a call; it ends with the first fault.
func (w *watchdog) begin(ctx context.Context, instance history.InstanceID) (context.Context, func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	if w.first != nil {
		cancel(w.first)
	}
	if w.calls == nil {
		w.calls = map[int]openCall{}
	}
	if _, limited := ctx.Deadline(); limited {
		instance = ""
	}
	id := w.next
	w.next++
	w.calls[id] = openCall{cancel, time.Now(), instance}
	return ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.calls, id)
		cancel(nil)
	}
}

// awaits reports whether a call without a deadline waits for the instance. One that has just begun may only read it.
func (w *watchdog) awaits(id history.InstanceID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, call := range w.calls {
		if call.awaits == id && time.Since(call.began) > time.Second {
			return true
		}
	}
	return false
}

// own marks the context of the calls that this package makes itself. They are not watched.
type own struct{}

// errPatience is the cause of the end of a call that took longer than [Patience].
var errPatience = errors.New("out of patience")

// around is an interceptor. It ends a call with the first fault, or when patience runs out.
func (w *watchdog) around(next client.Handler) client.Handler {
	return func(ctx context.Context, call *client.Call) error {
		if ctx.Value(own{}) != nil {
			return next(ctx, call)
		}
		during, end := w.begin(ctx, call.Instance)
		defer end()
		during, cancel := context.WithTimeoutCause(during, w.n.options.patience, errPatience)
		defer cancel()
		if call.Instance != "" {
			go w.watch(context.WithValue(during, own{}, true), call.Instance)
			go w.watchTrouble(context.WithValue(during, own{}, true), call.Instance)
		}
		err := next(during, call)
		if err == nil || ctx.Err() != nil || during.Err() == nil {
			return err
		}
		cause := context.Cause(during)
		if errors.Is(cause, errPatience) {
			cause = fmt.Errorf("%s %q has not been answered for %v; %s", call.Operation, call.Instance, w.n.options.patience, w.waits(ctx, call.Instance)+w.n.panics.hint())
			w.n.t.Errorf("reprisetest: %v", cause)
		}
		if errors.Is(err, cause) {
			return err // the text of the cause is in it
		}
		return fmt.Errorf("%w: %w", cause, err)
	}
}

// waits says what an instance waits for.
func (w *watchdog) waits(ctx context.Context, id history.InstanceID) string {
	in, err := w.n.client.Status(context.WithValue(ctx, own{}, true), id)
	switch {
	case err != nil:
		return err.Error()
	case len(in.Waiting) == 0:
		return fmt.Sprintf("it is %v", in.Status)
	}
	return "it waits for " + strings.Join(in.Waiting, ", ")
}

// firstLook is how long a call waits before watch looks at its instance. Each later pause
// is twice as long, because every event in simulated time costs real time.
const firstLook = time.Hour

// watch fails the test if an instance waits for code that the registry does not bind. It
// returns when ctx is done.
func (w *watchdog) watch(ctx context.Context, id history.InstanceID) {
	for pause := firstLook; ; pause *= 2 {
		if !chans.Sleep(ctx, pause) {
			return
		}
		if what := w.unbound(ctx, id); what != "" {
			w.failUnbound(string(id), what)
			return
		}
	}
}

// unbound returns the code that an instance waits for and that the registry does not bind;
// empty: there is none, or the node does not answer.
func (w *watchdog) unbound(ctx context.Context, id history.InstanceID) string {
	in, err := w.n.client.Status(ctx, id)
	if err != nil || in.Status.Ended() {
		return ""
	}
	if what := w.unboundCode(in.Name, in.Version); what != "" {
		return what
	}
	pending := map[int32]string{} // unbound activities by the IDs of their tasks
	for e, err := range w.n.client.History(ctx, id, in.Execution) {
		if err != nil {
			return ""
		}
		switch b := e.Body.(type) {
		case *history.TaskScheduled:
			_, others := w.n.registry.Activity(reprise.OtherActivities)
			if _, ok := w.n.registry.Activity(b.Name); !ok && !others {
				pending[e.ID] = b.Name
			}
		case *history.TaskFailed:
			delete(pending, b.TaskID)
		case *history.TaskCanceled:
			delete(pending, b.TaskID)
		}
	}
	if len(pending) == 0 {
		return ""
	}
	return fmt.Sprintf("activity %q", pending[slices.Min(slices.Collect(maps.Keys(pending)))])
}

// unboundCode returns what to bind before an orchestrator or an entity ("@name") can run; empty: it
// is bound.
func (w *watchdog) unboundCode(name, version string) string {
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		if _, ok := w.n.registry.Entity(entity); ok {
			return ""
		}
		return fmt.Sprintf("entity %q", entity)
	}
	activity, isBuiltIn := builtin.Needs(name)
	switch _, err := w.n.registry.OrchestratorOf(name, version); {
	case err == nil, version == "" && w.n.registry.DefaultVersionOf(name) != "":
		return ""
	case isBuiltIn:
		return fmt.Sprintf("activity %q", activity)
	case version != "":
		return fmt.Sprintf("orchestrator %q in version %q", name, version)
	}
	return fmt.Sprintf("orchestrator %q", name)
}

// failUnbound fails the test because an instance cannot run: the registry does not bind what.
func (w *watchdog) failUnbound(instance, what string) {
	w.fail(fmt.Errorf("%q waits for %s, which the registry of the test does not bind; bind it, or a fake", instance, what))
}

// handler passes the node's warnings and errors to the log of the test. A parked instance
// fails the test.
type handler struct {
	n     *Node
	attrs []slog.Attr
}

// Enabled implements [slog.Handler].
func (h *handler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || level == cluster.UnboundLevel
}

// WithAttrs implements [slog.Handler].
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{n: h.n, attrs: append(h.attrs[:len(h.attrs):len(h.attrs)], attrs...)}
}

// WithGroup implements [slog.Handler]. A node's logger has no groups.
func (h *handler) WithGroup(string) slog.Handler { return h }

// Handle implements [slog.Handler].
func (h *handler) Handle(_ context.Context, r slog.Record) error {
	var text strings.Builder
	text.WriteString(r.Message)
	values := map[string]string{}
	var add func(slog.Attr) bool
	add = func(a slog.Attr) bool {
		if a.Value.Kind() == slog.KindGroup {
			for _, part := range a.Value.Group() {
				add(part)
			}
		} else if a.Key != "" {
			values[a.Key] = private.Reveal(a.Value) // the payloads of a test are no secret
			fmt.Fprintf(&text, " %s=%s", a.Key, values[a.Key])
		}
		return true
	}
	for _, a := range h.attrs {
		add(a)
	}
	r.Attrs(add)
	if r.Level == cluster.UnboundLevel {
		if what := h.n.watchdog.unboundCode(values["name"], values["version"]); what != "" {
			h.n.watchdog.failUnbound(values["instance"], what)
		}
		return nil
	}
	if r.Message == cluster.ParkedMessage && !h.n.options.mayPark {
		h.n.watchdog.fail(fmt.Errorf("instance %q of %q is parked: %s", values["instance"], values["name"], values["reason"]))
		return nil
	}
	h.n.watchdog.log(text.String())
	return nil
}

package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// tasks runs one activity after the other, as the test binds and schedules it.
var (
	job   = reprise.NewActivity[string, string]("job")
	tasks = reprise.NewOrchestrator[int, []string]("jobs")
)

// ledger is what activities wrote down outside of the cluster.
type ledger struct {
	mu    sync.Mutex
	lines []string
}

func (l *ledger) write(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func (l *ledger) read() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.lines...)
}

// bindJobs binds the activity, and an orchestration that starts so many at a time,
// each with the options.
func bindJobs(fn func(ctx context.Context, node, in string) (string, error), opts ...reprise.ActivityOption) func(*reprise.Registry, string) {
	return func(r *reprise.Registry, node string) {
		reprise.Bind(r, job, func(ctx context.Context, in string) (string, error) { return fn(ctx, node, in) })
		reprise.Bind(r, tasks, func(o *reprise.Orchestration, n int) ([]string, error) {
			var all []reprise.Future[string]
			for i := range n {
				all = append(all, job.Start(o, fmt.Sprint(i), opts...))
			}
			return reprise.All(o, all...)
		})
	}
}

// three starts three nodes with leaders on all of them.
func (w *testCluster) three() {
	w.t.Helper()
	for _, n := range []string{"a", "b", "c"} {
		w.start(n, 3)
	}
	w.ready()
	w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
}

// begin starts jobs as an instance whose partition is led by the node.
func (w *testCluster) begin(at string, n int) api.InstanceRef {
	w.t.Helper()
	return w.launch(w.nodes[at], startOf("jobs", w.idLedBy(at, "j"), n))
}

// end waits for the end of an instance by way of a node.
func (w *testCluster) end(by string, ref api.InstanceRef) api.Instance {
	w.t.Helper()
	in, err := w.nodes[by].Wait(w.within(5*time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
	if err != nil {
		w.t.Fatal(err)
	}
	return in
}

// Activities that were left to somebody outside wait for it, through the death of the
// node that ran them and led their partition; none runs again.
func TestCompleteFromOutside(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var tokens ledger
		w.bind = bindJobs(func(ctx context.Context, _, _ string) (string, error) {
			tokens.write("%s", reprise.Attempt(ctx).Token())
			return "", fmt.Errorf("ask a person: %w", reprise.ErrPending)
		}, reprise.Timeout(time.Hour))
		w.three()
		ref := w.begin("b", 6)
		w.until("six are left outside", func() bool {
			in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
			return err == nil && strings.Count(strings.Join(in.Waiting, "\n"), "waits for completion by token at1-") == 6
		})
		w.crash("b")
		all := tokens.read()
		for i, text := range all {
			token, err := history.ParseAttemptToken(text)
			if err != nil {
				t.Fatal(err)
			}
			req := api.CompleteRequest{Token: token, Result: history.Payload(fmt.Sprintf(`"by %d"`, i)), Identity: api.RequestIdentity{ID: fmt.Sprint("c", i), Sent: time.Now()}}
			for range 2 {
				if err := w.nodes["c"].CompleteActivity(w.within(time.Minute), req); err != nil {
					t.Fatalf("complete %d: %v", i, err)
				}
			}
			req.Identity.ID += " again"
			if err := w.nodes["a"].CompleteActivity(w.within(time.Minute), req); !errors.Is(err, api.ErrStale) {
				t.Errorf("complete %d once more: %v", i, err)
			}
		}
		in := w.end("a", ref)
		var results []string
		if err := json.Unmarshal(in.Output, &results); err != nil || in.Status != history.Completed || len(results) != 6 {
			t.Errorf("%v: %s, %v, %+v", in.Status, in.Output, err, in.Failure)
		}
		if again := tokens.read(); len(again) != 6 {
			t.Errorf("%d attempts of 6 activities", len(again))
		}
	})
}

// An attempt goes on where the one before it was when its node died.
func TestProgressSurvivesTheNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var seen ledger
		w.bind = bindJobs(func(ctx context.Context, node, _ string) (string, error) {
			from, err := reprise.Progress[int](ctx)
			seen.write("%s from %d", node, from)
			for i := from; err == nil && i < 20; i++ {
				time.Sleep(500 * time.Millisecond)
				err = reprise.Heartbeat(ctx, i+1)
			}
			return node, err
		}, reprise.HeartbeatTimeout(2*time.Second))
		w.three()
		ref := w.begin("b", 1) // the leader's own node is preferred
		w.until("it runs", func() bool { return len(seen.read()) == 1 })
		time.Sleep(6 * time.Second) // it has saved progress a dozen times
		w.crash("b")
		in := w.end("a", ref)
		lines := seen.read()
		var node string
		var from int
		if len(lines) != 2 || lines[0] != "b from 0" {
			t.Fatalf("%v: %q", in.Status, lines)
		}
		if _, err := fmt.Sscanf(lines[1], "%s from %d", &node, &from); err != nil || from < 8 || from > 12 || in.Status != history.Completed {
			t.Errorf("%v: %q, %+v", in.Status, lines, in.Failure)
		}
	})
}

// An attempt that is silent for too long fails and is made again; one that is not
// wanted any more hears so by its heartbeat.
func TestSilence(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var seen ledger
		w.bind = bindJobs(func(ctx context.Context, _, _ string) (string, error) {
			a := reprise.Attempt(ctx)
			if a.Number == 1 {
				if err := reprise.Heartbeat(ctx, "half"); err != nil {
					return "", err
				}
				<-ctx.Done()
				return "", ctx.Err()
			}
			progress, err := reprise.Progress[string](ctx)
			seen.write("attempt %d after %s, %v", a.Number, progress, err)
			for err == nil {
				time.Sleep(100 * time.Millisecond)
				err = reprise.Heartbeat(ctx, nil)
			}
			seen.write("%v", err)
			return "", err
		}, reprise.HeartbeatTimeout(3*time.Second), reprise.Retry(2, time.Second))
		w.three()
		ref := w.begin("b", 1)
		w.until("the second attempt runs", func() bool { return len(seen.read()) == 1 })
		in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
		if err != nil || !strings.Contains(strings.Join(in.Waiting, ""), "sent no heartbeat for longer than 3s") {
			t.Errorf("%v, %v", in.Waiting, err)
		}
		time.Sleep(10 * time.Second) // longer than its heartbeat timeout; now it sends some
		if err := w.nodes["a"].Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
		w.until("it heard", func() bool { return len(seen.read()) == 2 })
		lines := seen.read()
		if lines[0] != "attempt 2 after half, <nil>" || !strings.Contains(lines[1], "the orchestration has ended") {
			t.Errorf("%q", lines)
		}
	})
}

// Attempts that run at most once wait for room like all others, and go on when there is room again.
func TestAtMostOnceWaitsForRoom(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindJobs(func(_ context.Context, _, in string) (string, error) { return in, nil }, reprise.AtMostOnce())
		w.configure = func(c *cluster.Config) { c.Activities = 2 }
		a := w.start("a", 1)
		w.ready()
		time.Sleep(time.Second) // the start of a node wakes its leaders, too
		if in := w.run(a, a, startOf("jobs", "five", 5)); string(in.Output) != `["0","1","2","3","4"]` {
			t.Errorf("the result is %s", in.Output)
		}
	})
}

// Of attempts that are made at most once, none is made twice, whatever dies: the node
// that runs it, its partition's leader, or both.
func TestAtMostOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var ran ledger
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, job, func(ctx context.Context, in string) (string, error) {
				ran.write("%s", reprise.Attempt(ctx).Key)
				time.Sleep(100 * time.Millisecond)
				return in, nil
			})
			reprise.Bind(r, tasks, func(o *reprise.Orchestration, n int) ([]string, error) {
				var all []reprise.Future[string]
				for i := range n {
					all = append(all, job.Start(o, fmt.Sprint(i), reprise.AtMostOnce(), reprise.Retry(5, time.Second)))
				}
				outcomes := map[string]int{}
				for _, f := range all {
					switch _, err := f.Await(o); {
					case err == nil:
						outcomes["done"]++
					case errors.Is(err, reprise.ErrOutcomeUnknown):
						outcomes["unknown"]++
					default:
						return nil, err
					}
				}
				return []string{fmt.Sprint(outcomes["done"]), fmt.Sprint(outcomes["unknown"])}, nil
			})
		}
		w.configure = func(c *cluster.Config) { c.Activities = 8 }
		w.three()
		const count, each = 12, 10
		for i := range count {
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("jobs", fmt.Sprint("o", i), each)); err != nil {
				t.Fatal(err)
			}
		}
		for _, victim := range []string{"b", "c"} {
			time.Sleep(120 * time.Millisecond) // some run, and some wait
			w.crash(victim)
			time.Sleep(5 * time.Second) // until its death is known
			w.start(victim, 3)
			w.ready()
		}
		done, unknown := 0, 0
		for i := range count {
			in := w.end("a", api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("o", i))})
			var outcomes []string
			var d, u int
			if err := json.Unmarshal(in.Output, &outcomes); err != nil || len(outcomes) != 2 {
				t.Fatalf("%v: %s, %+v", in.Status, in.Output, in.Failure)
			}
			if _, err := fmt.Sscan(strings.Join(outcomes, " "), &d, &u); err != nil {
				t.Fatal(err)
			}
			done, unknown = done+d, unknown+u
		}
		runs := map[string]int{}
		for _, key := range ran.read() {
			if runs[key]++; runs[key] > 1 {
				t.Errorf("%s ran %d times", key, runs[key])
			}
		}
		if done+unknown != count*each || len(runs) < done {
			t.Errorf("%d done, %d unknown, %d ran", done, unknown, len(runs))
		}
		if unknown == 0 {
			t.Error("no outcome was unknown: nothing was tested")
		}
	})
}

// All attempts of an activity have one idempotency key, whoever decides about the retry, and no
// other activity has it. Otherwise a bank that ignores a known key would charge a card again.
// Each attempt also knows its number, and the progress of those before it.
func TestKeyOfRetries(t *testing.T) {
	handler := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt < 4 })
	for name, opts := range map[string][]reprise.ActivityOption{
		"policy": {reprise.Retry(4, time.Second)}, "handler": {handler}, "handler, local": {handler, reprise.Local()},
	} {
		bubble(t, func(t *testing.T, w *testCluster) {
			var mu sync.Mutex
			keys := map[string]map[string]int{} // attempts by activity and key
			told := map[string]string{}         // numbers and progress by activity
			w.bind = bindJobs(func(ctx context.Context, _, in string) (string, error) {
				mu.Lock()
				defer mu.Unlock()
				if keys[in] == nil {
					keys[in] = map[string]int{}
				}
				keys[in][reprise.Attempt(ctx).Key]++
				done, err := reprise.Progress[int](ctx)
				told[in] += fmt.Sprint(reprise.Attempt(ctx).Number, ":", done, " ")
				if done < 2 { // the last attempts save nothing
					err = errors.Join(err, reprise.Heartbeat(ctx, done+1))
				}
				return "", errors.Join(errors.New("the answer was lost"), err)
			}, opts...)
			w.start("a", 1)
			w.ready()
			w.end("a", w.begin("a", 2))
			for in, all := range keys {
				if len(all) != 1 {
					t.Errorf("%s: activity %s had the keys %v", name, in, all)
				}
				if told[in] != "1:0 2:1 3:2 4:2 " && name != "handler, local" {
					t.Errorf("%s: the attempts of activity %s had the numbers and the progress %s", name, in, told[in])
				}
			}
			if len(keys) != 2 || fmt.Sprint(keys["0"]) == fmt.Sprint(keys["1"]) {
				t.Errorf("%s: keys %v", name, keys)
			}
		})
	}
}

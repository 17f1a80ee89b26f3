//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/timeline"
)

// drawnAfter lets the bubble's time pass. Then every node must show a single row that matches a pattern. Times
// are in whole minutes, and queues are left out.
func drawnAfter(w *testCluster, wait time.Duration, ref api.InstanceRef, pattern string) {
	w.t.Helper()
	time.Sleep(wait)
	for name, n := range w.nodes {
		got, err := n.Timeline(w.within(time.Minute), api.TimelineRequest{Instance: ref})
		if err != nil || len(got.Rows) != 1 {
			w.t.Fatalf("%+v, %v", got, err)
		}
		text := got.Rows[0].State
		for _, s := range got.Rows[0].Segments {
			if s.Phase != timeline.Queued {
				text += strings.TrimSpace(fmt.Sprintf(", %s#%d %.0fm %s %s", s.Phase, s.Attempt, s.End.Sub(s.Begin).Minutes(), s.Node, s.Error))
			}
		}
		if !regexp.MustCompile("^" + pattern + "$").MatchString(text) {
			w.t.Errorf("node %s shows %q, want %q", name, text, pattern)
		}
	}
}

func failsOnce(ctx context.Context, _, _ string) (string, error) {
	if time.Sleep(time.Minute); reprise.Attempt(ctx).Number == 1 {
		return "", errors.New("closed")
	}
	return "paid", nil
}

// A failed attempt stays visible through a failover, a retry by hand, a suspension and the success.
func TestTimelineKeepsAttempts(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindJobs(failsOnce, reprise.Retry(5, time.Hour, reprise.Jitter(0)))
		w.three()
		ref, a, ctx := w.begin("b", 1), w.nodes["a"], w.within(time.Hour)
		const first = "failed#1 1m [abc] closed, back-off#1 1m"
		drawnAfter(w, 100*time.Second, ref, "open, "+first)
		w.crash("b")
		drawnAfter(w, 10*time.Second, ref, "open, "+first)
		if err := a.RetryNow(ctx, api.RetryNowRequest{Activity: api.PendingActivity{Instance: ref, TaskID: 1}}); err != nil {
			t.Fatal(err)
		}
		drawnAfter(w, 10*time.Second, ref, "open, "+first+", running#2 0m [ac]")
		if err := a.Suspend(ctx, api.SuspendRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
		drawnAfter(w, time.Minute, ref, "done, "+first+", running#2 1m [ac]")
		if err := a.Resume(ctx, api.ResumeRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
		w.end("c", ref)
		drawnAfter(w, 0, ref, "done, "+first+", running#2 1m [ac]")
		hasLine(w, ref, "(task 1) completed in attempt 2")
	})
}

// An activity keeps its attempts although its outcome never gets into the history. That of a canceled one does,
// unless the run has old rules.
func TestTimelineOfAbandonedActivity(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	const first = "canceled, failed#1 1m [abc] closed, back-off#1 "
	for name, c := range map[string]struct {
		after   time.Duration
		suspend bool
		want    string
	}{
		"no failure": {after: 50 * time.Second, want: "canceled, waiting#0 1m"},
		"back-off":   {after: 2 * time.Minute, want: first + "1m"},
		"running":    {after: 220 * time.Second, want: first + "2m, running#2 1m [abc]"},
		"untaken":    {after: 220 * time.Second, suspend: true, want: first + "2m, running#2 1m [abc], waiting#0 1m"},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, rules rules) {
				bubble(t, func(t *testing.T, w *testCluster) {
					w.bind, w.options = bindJobs(failsOnce, reprise.Retry(5, 2*time.Minute, reprise.Jitter(0))), rules.options()
					w.three()
					terminated, canceled, a, ctx := w.begin("b", 1), w.begin("c", 1), w.nodes["a"], w.within(time.Hour)
					time.Sleep(c.after)
					err := a.Cancel(ctx, api.CancelRequest{Instance: canceled})
					if c.suspend {
						err = errors.Join(err, a.Suspend(ctx, api.SuspendRequest{Instance: terminated}))
						time.Sleep(time.Minute)
					}
					if err := errors.Join(err, a.Terminate(ctx, api.TerminateRequest{Instance: terminated})); err != nil {
						t.Fatal(err)
					}
					w.crash("b")
					drawnAfter(w, 10*time.Second, terminated, c.want)
					if !c.suspend && rules == oldRules {
						drawnAfter(w, 0, canceled, c.want)
					}
				})
			})
		})
	}
}

// A new leader replays a cancellation that has attempts.
func TestReplayOfAbandonedActivity(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, job, func(context.Context, string) (string, error) { return "", reprise.NewError("refused", "closed") })
			reprise.Bind(r, tasks, func(o *reprise.Orchestration, _ int) ([]string, error) {
				f := job.Start(o, "", reprise.Retry(5, time.Hour))
				err := o.Sleep(time.Second)
				f.Cancel(o)
				return nil, errors.Join(err, o.Sleep(time.Minute))
			})
		}
		w.three()
		ref := w.begin("b", 1)
		time.Sleep(10 * time.Second)
		w.crash("b")
		w.end("c", ref)
		got, err := w.nodes["a"].Timeline(w.within(time.Minute), api.TimelineRequest{Instance: ref})
		if err != nil || got.FirstFailure != 0 || !slices.ContainsFunc(got.Rows[0].Segments, func(s timeline.Segment) bool { return s.Error == "closed" }) {
			t.Errorf("%+v, %v", got, err)
		}
	})
}

func hasLine(w *testCluster, ref api.InstanceRef, text string) {
	w.t.Helper()
	for name, n := range w.nodes {
		page, err := n.HistoryLines(w.within(time.Minute), api.LinesRequest{Instance: ref, Query: timeline.LineQuery{Match: text}})
		if err != nil || len(page.Lines) != 1 {
			w.t.Errorf("%q by way of %s: %+v, %v", text, name, page, err)
		}
	}
}

// An attempt lasts until it is completed by its token, also if the leader changes meanwhile.
func TestTimelineOfTokens(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var tokens ledger
		w.bind = bindJobs(func(ctx context.Context, _, _ string) (string, error) {
			tokens.write("%s", reprise.Attempt(ctx).Token())
			return "", reprise.ErrPending
		})
		w.three()
		ref := w.begin("b", 1)
		drawnAfter(w, 5*time.Second, ref, "open, running#1 0m [abc]")
		w.crash("b")
		drawnAfter(w, 40*time.Second, ref, "open, running#1 1m [abc]")
		token, err := history.ParseAttemptToken(tokens.read()[0])
		if err == nil {
			err = w.nodes["a"].CompleteActivity(w.within(time.Minute), api.CompleteRequest{Token: token, Failure: &history.Failure{Message: "no"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		drawnAfter(w, 0, ref, "failed, failed#1 1m [abc] no")
	})
}

func TestTimelineOfLostAttempt(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		bind := bindJobs(func(ctx context.Context, _, _ string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		w.bind = func(r *reprise.Registry, node string) {
			if node == "c" {
				bind(r, node)
			}
		}
		w.three()
		ref := w.begin("b", 1)
		drawnAfter(w, 40*time.Second, ref, "open, running#1 1m c")
		w.crash("c")
		drawnAfter(w, 30*time.Second, ref, "open, failed#1 1m c the node was lost.*")
	})
}

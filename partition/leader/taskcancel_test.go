package leader

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func init() {
	maps.Copy(programs, map[string]program{"plead": plead, "recoil": recoil, "pair": pair})
}

func cancelRequest(task int) history.Body {
	return &history.TaskCancelRequested{TaskID: int32(task), Reason: "too late", Grace: 30 * time.Second}
}

// verdictOn says how an activity has ended.
func verdictOn(outcome history.Body) string {
	switch f := history.FailureIn(outcome); {
	case f == nil:
		return string(history.PayloadOf(outcome))
	case f.NotBegun():
		return f.Type + ",not-begun"
	case f.MayHaveActed:
		return f.Type + ",may-have-acted"
	default:
		return f.Type
	}
}

// plead runs the activity of [with], asks it to end at the first event, and returns how it has ended.
func plead(s *seen, arg string) []history.Body {
	want := with(s, arg)[:1]
	if s.awaits = len(s.raised) == 0; s.awaits {
		return want
	}
	s.took, want = 1, append(want, cancelRequest(0))
	if s.ended[0] == nil {
		return want
	}
	return append(want, done(verdictOn(s.ended[0])))
}

// recoil schedules activities and asks them to end, in one turn. It counts their outcomes.
func recoil(s *seen, arg string) (want []history.Body) {
	n := number(arg)
	for range n {
		want = append(want, &history.TaskScheduled{Name: "job"})
	}
	for task := range n {
		want = append(want, cancelRequest(task))
	}
	if len(s.ended) < n {
		return want
	}
	counts := make(map[string]int)
	for _, outcome := range s.ended {
		counts[verdictOn(outcome)]++
	}
	return append(want, done(strings.TrimPrefix(fmt.Sprint(counts), "map")))
}

// pair runs two activities. If the first fails, it asks the second to end, waits for it, and fails.
func pair(s *seen, _ string) []history.Body {
	want := []history.Body{&history.TaskScheduled{Name: "first"}, &history.TaskScheduled{Name: "second"}}
	_, failed := outcomeOf(s.ended[0])
	if failed != nil {
		want = append(want, cancelRequest(1))
	}
	switch {
	case len(s.ended) < 2:
		return want
	case failed != nil:
		return append(want, failed)
	}
	return append(want, done(verdictOn(s.ended[1])))
}

func (s *story) askToEnd(id contract.AttemptID, reason string) {
	s.note("ask %s to end: %s", describeAttempt(id), reason)
}

func (s *story) traceFunctions(ids []contract.AttemptID, done func([]FunctionTrace)) {
	done(slices.Repeat([]FunctionTrace{{Runs: !s.quiet.Load()}}, len(ids)))
}

// cancelActivity cancels an activity at any moment of its life.
func (c *exactClient) cancelActivity(options string) {
	c.start(c.id, "plead:"+options).then("pauses", func() { c.w.after(c.w.delay(c.id), c.next) }).raise("a").await(history.Completed, "")
}

// checkCanceled compares the outcome of a canceled activity with what the nodes have seen.
func (w *world) checkCanceled(in api.Instance) {
	const rule = "a call returns what has happened"
	got, recorded := string(in.Output), w.ledger.results[resultKey(in.Ref.ID, "in")]
	w.require(in.Status == history.Completed && (recorded == "" || got == recorded), rule, "%s is %v with %q, but %q was recorded", in.Ref.ID, in.Status, got, recorded)
	switch began := slices.Contains(w.nodes.began, in.Ref.ID); {
	case strings.HasPrefix(got, "in<"):
		w.checkResult(resultKey(in.Ref.ID, "in"), got)
	case got == history.FailureCanceled+",not-begun":
		w.require(!began, rule, "the activity of %s has begun", in.Ref.ID)
	default:
		runs := slices.ContainsFunc(w.nodes.held, func(id contract.AttemptID) bool { return id.Instance == in.Ref.ID })
		w.require(strings.HasSuffix(got, ",may-have-acted") && !runs, rule, "%s has got %q; its attempt runs: %t", in.Ref.ID, got, runs)
	}
}

func (n *exactNodes) traceFunctions(ids []contract.AttemptID, done func([]FunctionTrace)) {
	traces := make([]FunctionTrace, len(ids))
	for i, asked := range ids {
		traces[i].Runs = slices.ContainsFunc(n.held, func(id contract.AttemptID) bool { return id.Instance == asked.Instance })
	}
	done(traces)
}

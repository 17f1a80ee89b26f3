//go:build long

package nodetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// withOneWorker runs a test on one node with a worker.
func withOneWorker(t *testing.T, f func(*testing.T, *testCluster, *puppet)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("n1", 1)
		w.ready()
		f(t, w, w.puppet("n1", workers.Hello{}))
	})
}

// taggedAction calls the activity "ask" with the input 7. Tags are "name=value", without "reprise.".
func taggedAction(id int32, tags ...string) *dt.OrchestratorAction {
	a := taskAction(id, "ask", "7")
	a.GetScheduleTask().Tags = map[string]string{}
	for _, tag := range tags {
		name, value, _ := strings.Cut(tag, "=")
		a.GetScheduleTask().Tags["reprise."+name] = value
	}
	return a
}

func (p *puppet) throw(it *dt.WorkItem, class, message string) {
	p.t.Helper()
	req := it.GetActivityRequest()
	p.must(p.say(history.ActivityWork, it.CompletionToken, &dt.ActivityResponse{
		InstanceId: req.OrchestrationInstance.InstanceId, TaskId: req.TaskId, FailureDetails: &dt.TaskFailureDetails{ErrorType: class, ErrorMessage: message},
	}))
}

type enveloped struct {
	Input, Attempt, Progress int
	Key, Token               string
}

func (p *puppet) open(it *dt.WorkItem) (e enveloped) {
	p.t.Helper()
	p.must(json.Unmarshal(it.GetActivityRequest().GetInput().GetValue(), &e))
	return e
}

// Python retries with the same action ID, without tags, and also after a failure that is final.
func TestRetriesOfPythonAreOneCall(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", w.idLedBy("n2", "python"), 0))
		p.decide(p.next(), taggedAction(1, "envelope=true"))
		it := p.next()
		first := p.open(it)
		token, err := history.ParseAttemptToken(first.Token)
		p.must(err)
		p.must(p.node.HeartbeatActivity(t.Context(), api.HeartbeatRequest{Token: token, Progress: history.Payload("5")}))
		p.throw(it, "OSError", "busy")
		p.decide(p.next(), taskAction(2, "other", "0"))
		other := p.next()
		p.finish(other, "0")
		p.decide(p.next(), taggedAction(1))
		tries := func(attempt int) *dt.WorkItem {
			t.Helper()
			it := p.next()
			if got := p.open(it); got != (enveloped{7, attempt, 5, first.Key, got.Token}) {
				t.Fatalf("attempt %d gets %+v; the first got %+v", attempt, got, first)
			}
			return it
		}
		p.throw(tries(2), "errors.RepriseDoNotRetry", "declined")

		p.decide(p.next(), taggedAction(1))
		it = p.next()
		if f := lastNew(it).GetTaskFailed().GetFailureDetails(); f.GetErrorType() != "errors.RepriseDoNotRetry" || f.GetErrorMessage() != "declined" {
			t.Fatalf("after a final failure, the worker gets %v", it)
		}
		p.decide(it, endAction(history.Failed, ""))
		w.endsAs(ref, history.Failed, "")

		p.must(p.node.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Guard: decide(history.RunAgain, "ask")}))
		for it = p.next(); it.GetActivityRequest() == nil; it = p.next() {
			p.decide(it) // the history ends with a try that is open again
		}
		if got := p.open(it); got.Key != first.Key {
			t.Errorf("after a rewind, the attempt gets %+v; the first got %+v", got, first)
		}
	})
}

func TestRetryOfPythonDoesNotRepeatAtMostOnce(t *testing.T) {
	withOneWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		w.submit(startOf("script", "python", 0))
		p.decide(p.next(), taggedAction(1, "at-most-once=true", "timeout=2s"))
		p.next()
		p.decide(p.next(), taggedAction(1))
		if it := p.next(); it.GetActivityRequest() != nil || lastNew(it).GetTaskFailed().GetFailureDetails().GetErrorType() != history.FailureTimeout {
			t.Errorf("the worker gets %v", it)
		}
	})
}

func TestRewindOnAWorkerRepeatsAtMostOnceOnlyIfAllowed(t *testing.T) {
	for retries := range 2 { // as Python makes them, without tags
		withOneWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
			ref := w.submit(startOf("script", "pays", 0))
			p.decide(p.next(), taggedAction(1, "at-most-once=true", "timeout=2s"))
			p.next()
			for range retries {
				p.decide(p.next(), taggedAction(1))
			}
			p.decide(p.next(), endAction(history.Failed, ""))
			w.endsAs(ref, history.Failed, "")
			if err := p.node.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref}); !errors.Is(err, api.ErrNotRewindable) {
				t.Fatalf("after %d retries: got %v, want a refusal", retries, err)
			}
			p.must(p.node.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Undone: history.Undone("").AllowRepeats()}))
		})
	}
}

// A rewind gives new attempts to the call that has failed the instance, and to no other.
func TestRewindOfPythonsFinalFailures(t *testing.T) {
	withOneWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		failAndRewind := func(ref api.InstanceRef) {
			p.decide(p.next(), endAction(history.Failed, ""))
			w.endsAs(ref, history.Failed, "")
			p.must(p.node.Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref}))
		}
		ref := w.submit(startOf("script", "wrong-tag", 0))
		p.decide(p.next(), taggedAction(1, "timeout=soon"))
		p.decide(p.next(), timerAction(2, timestamppb.Now()))
		p.decide(p.next(), taggedAction(1))
		failAndRewind(ref)
		it := p.next()
		if past := it.GetOrchestratorRequest().GetPastEvents(); strings.Contains(fmt.Sprint(past), "soon") {
			t.Errorf("the code cannot repair the tag, because the history keeps the call: %v", past)
		}
		p.decide(it, endAction(history.Completed, "1"))

		ref = w.submit(startOf("script", "bystander", 0))
		p.decide(p.next(), taggedAction(1, "at-most-once=true", "timeout=2s"))
		p.next()
		p.decide(p.next(), timerAction(2, timestamppb.New(time.Now().Add(5*time.Second))), taskAction(3, "other", "0"))
		p.throw(p.next(), "OSError", "busy")
		failAndRewind(ref)
		for it = p.next(); it.GetActivityRequest() != nil || lastNew(it).GetTimerFired() == nil; it = p.next() {
			if it.GetActivityRequest() == nil { // "other" stays open
				p.decide(it)
			}
		}
		p.decide(it, taggedAction(1))
		if it := p.next(); it.GetActivityRequest() != nil || lastNew(it).GetTaskFailed().GetFailureDetails().GetErrorType() != history.FailureTimeout {
			t.Errorf("the call that must run at most once goes on with %v", it)
		}
	})
}

func TestWhyOfOptionsFromTags(t *testing.T) {
	withOneWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		calls := func(id string, tags ...string) api.InstanceRef {
			ref := w.submit(startOf("script", id, 0))
			p.decide(p.next(), taggedAction(1, tags...))
			return ref
		}
		ref := calls("waits", "attempts=3")
		p.throw(p.next(), "RepriseRetryAfter", "1h: busy")
		w.tells(time.Second, ref, "busy", "retry after 1h")

		w.tells(3*time.Second, calls("labels", "labels=gpu=a100"), "no node with a worker that binds it has the labels gpu=a100", "to a node with these labels")

		calls("first", "limiter=slow", "at-most=1/1h")
		if p.next().GetActivityRequest() == nil {
			t.Fatal("the first call gets no permit")
		}
		w.tells(3*time.Second, calls("second", "limiter=slow", "at-most=1/1h"), "waits for a permit", "slow", "limiter set")

		calls("holds", "limiter=model", "attempts=2")
		p.throw(p.next(), "RepriseHoldLimiter", "1h: too many requests")
		w.tells(3*time.Second, calls("held", "limiter=model"), "waits for a permit", "limiter open")
		p.getsNothing()
	})
}

func TestOnlyExecutionsOnWorkersReadTags(t *testing.T) {
	tags := map[string]string{"reprise.timeout": "soon", "reprise.envelope": "true"}
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.InheritTags("reprise.timeout", "reprise.envelope")(r)
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("go.asks"), func(o *reprise.Orchestration, _ int) (int, error) {
				return reprise.NewActivity[int, int]("ask").Call(o, 7)
			})
		}
		w.start("n1", 1)
		w.ready()
		p := w.puppet("n1", workers.Hello{})
		ref := w.submit(startOf("script", "sdk", 0))
		p.decide(p.next(), taggedAction(1, "timeout=soon"))
		it := p.next()
		if got := fmt.Sprint(lastNew(it)); !strings.Contains(got, "tag reprise.timeout") {
			t.Errorf("the worker gets %s", got)
		}
		p.decide(it, endAction(history.Completed, "1"))
		w.endsAs(ref, history.Completed, "1")

		inGo := startOf("go.asks", "go", 0)
		inGo.Tags = tags
		w.submit(inGo)
		it = p.next()
		if req := it.GetActivityRequest(); string(req.GetInput().GetValue()) != "7" || req.Tags["reprise.timeout"] != "soon" {
			t.Errorf("from a run in Go, the worker gets %v", it)
		}
	})
}

// The run has begun before activities had tags. Its first activity has ended, and its second is pending.
func TestAnOldExecutionIgnoresTags(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.restoreOld("level5-activity-tags", "n1")
		p := w.puppet("n1", workers.Hello{})
		unchanged := func() {
			t.Helper()
			it := p.next()
			if req := it.GetActivityRequest(); string(req.GetInput().GetValue()) != "7" || req.Tags["reprise.timeout"] != "soon" {
				t.Fatalf("the worker gets %v", it)
			}
			p.finish(it, "1")
		}
		unchanged()
		p.decide(p.next(), taggedAction(3, "timeout=soon", "envelope=true"))
		unchanged()
		p.decide(p.next(), endAction(history.ContinuedAsNew, "0"))
		p.decide(p.next(), taggedAction(1, "timeout=soon"))
		if got := fmt.Sprint(lastNew(p.next())); !strings.Contains(got, "tag reprise.timeout") {
			t.Errorf("after continue-as-new, the worker gets %s", got)
		}
	})
}

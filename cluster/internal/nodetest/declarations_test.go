//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

var (
	byCustomer = func(customer string) reprise.Place { return reprise.Place{Key: customer} }
	// A round continues as new with the customer that its event names.
	bareRound = reprise.NewOrchestrator[string, reprise.None]("round")
	round     = bareRound.InQueue(documents, byCustomer).WithTags(func(c string) map[string]string { return map[string]string{"customer": c} })
	nextRound = reprise.NewEvent[string]("next")
)

func (o *office) note(id history.InstanceID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.begun = append(o.begun, id)
}

func (o *office) hireForRounds(name string, d reprise.Orchestrator[string, reprise.None]) *testGoWorker {
	r, announce := reprise.NewRegistry(), reprise.NewActivity[history.InstanceID, reprise.None]("announce")
	reprise.Bind(r, announce, func(_ context.Context, id history.InstanceID) (reprise.None, error) {
		o.note(id)
		return reprise.None{}, nil
	})
	reprise.Bind(r, d, func(x *reprise.Orchestration, _ string) (none reprise.None, err error) {
		if _, err := announce.Call(x, x.InstanceID()); err != nil {
			return none, err
		}
		next, err := nextRound.Await(x)
		if err != nil || next == "" {
			return none, err
		}
		return none, bareRound.ContinueAsNew(x, next)
	})
	return o.goWorker(name, "a", r, func(c *goworker.Config) { c.Program = name })
}

func (o *office) start(d reprise.Orchestrator[string, reprise.None], customer string, ids ...history.InstanceID) {
	o.t.Helper()
	for _, id := range ids {
		_, err := client.Run(o.within(time.Minute), o.via("ab"), d, customer, client.WithID(id))
		o.must(err)
	}
}

func (o *office) next(customer string, ids ...history.InstanceID) {
	o.t.Helper()
	for _, id := range ids {
		o.must(client.Raise(o.within(time.Minute), o.via("ab"), id, nextRound, customer))
		pass(time.Second)
	}
}

func (o *office) status(id history.InstanceID) client.Instance {
	o.t.Helper()
	in, err := o.via("ab").Status(o.within(time.Minute), id)
	o.must(err)
	return in
}

func TestRewoundJobsGetTheDeclaredPlace(t *testing.T) {
	for _, later := range []string{"present", "away", "removed"} {
		t.Run(later, func(t *testing.T) {
			inOffice(t, (*testCluster).three, func(o *office) {
				mail, sent := reprise.NewActivity[string, reprise.None]("mail"), make(chan struct{}, 5)
				limited := mail.JobsInQueue(documents, func(id string) reprise.Place { return reprise.Place{Key: id[:1]} })
				var overloaded atomic.Bool
				hire := func(name string, a reprise.Activity[string, reprise.None]) *testGoWorker {
					r := reprise.NewRegistry()
					reprise.Bind(r, a, func(ctx context.Context, id string) (none reprise.None, _ error) {
						if overloaded.Load() {
							return none, reprise.NonRetryable(errors.New("overloaded"))
						}
						o.note(history.InstanceID(id))
						select {
						case <-sent:
						case <-ctx.Done():
						}
						return none, ctx.Err()
					})
					return o.goWorker(name, "a", r, func(c *goworker.Config) { c.Program = name })
				}
				overloaded.Store(true)
				ids, worker := []history.InstanceID{"a1", "a2", "a3", "a4", "a5"}, hire("old", mail)
				for _, id := range ids {
					if _, err := client.Execute(o.within(time.Minute), o.via("ab"), mail.Job(), string(id), client.WithID(id)); err == nil {
						o.t.Fatal("the job has not failed")
					}
				}
				overloaded.Store(false)
				worker.stop()
				worker = hire("new", limited)
				if pass(time.Second); later != "present" {
					worker.stop()
				}
				for _, id := range ids {
					o.must(o.via("ab").Rewind(o.within(time.Minute), id, ""))
					pass(time.Second)
				}
				switch o.kill("c"); later {
				case "removed":
					hire("rollback", mail)
					o.begins(ids...)
				case "away":
					hire("back", limited)
					fallthrough
				default:
					pass(time.Minute)
					o.mu.Lock()
					begun := len(o.begun)
					o.mu.Unlock()
					if in := o.status("a5"); begun != 3 || in.Queue != documents.Name() || in.QueueKey != "a" {
						o.t.Fatalf("%d jobs run, want 3; the last is in queue %q for %q", begun, in.Queue, in.QueueKey)
					}
				}
				close(sent)
				for _, id := range ids {
					o.until(string(id)+" has completed", func() bool { return o.status(id).Status == history.Completed })
				}
			})
		})
	}
}

func TestEachExecutionGetsTheDeclaredPlace(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		worker := o.hireForRounds("old", bareRound)
		o.start(bareRound, "acme", "a", "b", "c", "d")
		o.begins("a", "b", "c", "d")
		worker.stop()
		o.hireForRounds("new", round)
		o.next("acme", "a", "b", "c", "d")
		o.begins("a", "b", "c")
		before := o.status("a").Execution
		o.next("acme", "a")
		o.begins("a")
		if got := o.status("a").Execution; got != history.NextExecution(before) {
			t.Error("a run with the right place was set up again")
		}
		o.next("initech", "a")
		o.begins("a", "d")
		if in := o.status("a"); in.QueueKey != "initech" || in.Tags["customer"] != "initech" || in.Status != history.Running {
			t.Errorf("a is %v with key %q and tags %v", in.Status, in.QueueKey, in.Tags)
		}
		o.next("a\nb", "a")
		if err := o.via("ab").Outcome(o.status("a")); err == nil || !strings.Contains(err.Error(), "cannot run: the input gives an invalid place") {
			t.Errorf("an invalid key has led to %v", err)
		}
	})
}

func TestRewindAfterAFailedContinueGetsTheNewPlace(t *testing.T) {
	for _, later := range []string{"repaired", "removed"} {
		t.Run(later, func(t *testing.T) {
			inOffice(t, (*testCluster).three, func(o *office) {
				worker := o.hireForRounds("broken", bareRound.InQueue(documents, func(customer string) reprise.Place {
					return reprise.Place{Key: strings.ReplaceAll(customer, "initech", "a\nb")}
				}))
				o.start(bareRound, "acme", "a")
				o.begins("a")
				o.next("initech", "a")
				worker.stop()
				worker = o.hireForRounds("repaired", round)
				o.start(round, "initech", "b", "c", "d")
				o.begins("b", "c", "d")
				if later == "removed" {
					worker.stop()
				}
				o.must(o.via("ab").Rewind(o.within(time.Minute), "a", ""))
				if later == "removed" {
					o.hireForRounds("rollback", bareRound)
					if o.begins("a"); o.status("a").QueueKey != "acme" {
						t.Error("a has left the queue of its start")
					}
					return
				}
				o.begins()
				if in := o.status("a"); in.QueueKey != "initech" || in.Tags["customer"] != "initech" {
					t.Errorf("a has key %q and tags %v", in.QueueKey, in.Tags)
				}
				o.next("", "b")
				o.begins("a")
			})
		})
	}
}

func TestDeadlineEndsTheWaitForAnotherKey(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hireForRounds("rounds", round)
		o.start(round, "initech", "b", "c", "d")
		_, err := client.Run(o.within(time.Minute), o.via("ab"), round, "acme", client.WithID("a"), client.WithTimeout(time.Minute))
		o.must(err)
		o.begins("a", "b", "c", "d")
		o.next("initech", "a")
		o.kill("c")
		pass(time.Minute)
		in := o.status("a")
		if in.Status != history.Canceled || !strings.Contains(in.Failure.Message, `"a" was canceled: its deadline has passed`) || in.Failure.NotBegun() {
			t.Errorf("a is %v: %v", in.Status, in.Failure)
		}
	})
}

func TestRunThatFailsItsCheckListsOnlyUnclearSteps(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		work := reprise.NewActivity[string, reprise.None]("work")
		hire := func(name string, d reprise.Orchestrator[string, reprise.None]) *testGoWorker {
			r := reprise.NewRegistry()
			reprise.Bind(r, work, func(ctx context.Context, id string) (none reprise.None, _ error) {
				if o.note(history.InstanceID(id)); id == "open" {
					<-ctx.Done()
				}
				return none, reprise.NonRetryable(errors.New("down"))
			})
			reprise.Bind(r, d, func(x *reprise.Orchestration, id string) (reprise.None, error) { return work.Call(x, id) })
			return o.goWorker(name, "a", r, func(c *goworker.Config) { c.Program = name })
		}
		worker := hire("old", bareRound)
		o.start(bareRound, "failed", "failed")
		o.start(bareRound, "open", "open")
		o.begins("failed", "open")
		o.must(o.via("ab").Terminate(o.within(time.Minute), "open", nil))
		worker.stop()
		hire("new", bareRound.InQueue(documents, func(string) reprise.Place { return reprise.Place{Key: "a\nb"} }))
		pass(time.Second)
		for id, want := range map[history.InstanceID]int{"failed": 0, "open": 1} {
			o.must(o.via("ab").RewindWith(o.within(time.Minute), id, client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
			o.begins()
			if in := o.status(id); in.Status != history.Failed || !strings.Contains(in.Failure.Message, "invalid place") || len(in.ToCheck) != want {
				t.Errorf("%s is %v with %v to check: %v", id, in.Status, in.ToCheck, in.Failure)
			}
		}
	})
}

func TestOpenRunsGoOnBelowTheLevel(t *testing.T) {
	inOffice(t, (*testCluster).threeOlder, func(o *office) {
		for _, name := range []string{"a", "b", "c"} {
			o.upgrade(name, newer)
			o.open(name)
		}
		worker := o.hireForRounds("old", bareRound)
		o.start(bareRound, "acme", "a", "b", "c", "d")
		o.begins("a", "b", "c", "d")
		worker.stop()
		o.hireForRounds("new", round)
		o.next("acme", "a", "b", "c", "d")
		o.begins("a", "b", "c", "d")
		_, err := o.nodes["a"].UpgradeCluster(o.within(time.Minute))
		o.must(err)
		pass(time.Second)
		o.next("acme", "a", "b", "c", "d")
		o.begins("a", "b", "c")
	})
}

func TestOrchestratorWithoutAWorkerStepsAside(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hireForRounds("rounds", round)
		worker := o.hire("w1", document)
		pass(time.Second)
		worker.stop()
		o.post("acme", "f", "e")
		o.start(document, "acme", "d")
		o.post("acme", "c", "b")
		o.start(round, "initech", "typed")
		o.start(bareRound, "initech", "bare")
		if o.explains("typed", "f was started earlier"); o.status("typed").Status != history.Pending {
			t.Error("a later start has passed at once")
		}
		o.kill("c")
		o.begins("typed", "bare")
		o.start(document, "acme", "a")
		o.next("", "typed", "bare")
		o.hire("w2", document)
		o.begins("f", "e", "d")
		o.drain("f", "e", "d", "c", "b", "a")
	})
}

func TestSlowKeyStepsAside(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		computed := make(chan struct{})
		o.hire("w", bareDocument.InQueue(documents, func(customer string) reprise.Place {
			if customer == "slow" {
				<-computed
			}
			return reprise.Place{Key: "acme"}
		}))
		o.post("slow", "slow")
		o.post("acme", "d", "c", "b", "a")
		pass(2 * history.KeyPatience)
		if in := o.status("d"); in.Status != history.Running {
			t.Errorf("d is %v", in.Status)
		}
		close(computed)
		o.begins("d", "c", "b")
		o.drain("d", "c", "b", "slow", "a")
	})
}

func TestDeclarationWinsOverAnOlderRelease(t *testing.T) {
	t.Run("without one", func(t *testing.T) { testDeclarationWinsOver(t, bareDocument) })
	t.Run("with tags", func(t *testing.T) {
		testDeclarationWinsOver(t, bareDocument.WithTags(func(c string) map[string]string { return map[string]string{"customer": c} }))
	})
}

func testDeclarationWinsOver(t *testing.T, old reprise.Orchestrator[string, reprise.None]) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("old", old)
		worker := o.hire("new", document)
		pass(time.Second)
		var ids []history.InstanceID
		for n := range 12 {
			ids = append(ids, history.InstanceID(fmt.Sprint(99-n)))
		}
		o.start(bareDocument, "acme", ids...)
		o.begins(ids[:3]...)
		o.drain(ids...)
		worker.stop()
		o.post("acme", "a", "b", "c", "d")
		o.begins("a", "b", "c", "d")
	})
}

func TestStartThatNamesTheQueueGetsTheDeclaredPriority(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("w", bareDocument.InQueue(documents, func(in string) reprise.Place { return reprise.Place{Key: "acme", Priority: len(in)} }))
		o.post("", "a", "b", "c", "d")
		o.begins("a", "b", "c")
		named := client.InQueueNamed(documents.Name(), "acme")
		_, err := client.Run(o.within(time.Minute), o.via("ab"), bareDocument, "!", client.WithID("urgent"), named)
		o.must(err)
		_, err = client.Run(o.within(time.Minute), o.via("ab"), bareDocument, "!!", client.WithID("from-go"), client.InQueue(documents, "acme"))
		o.must(err)
		_, err = client.Run(o.within(time.Minute), o.via("ab"), bareDocument, "", named, client.WithPriority(50))
		if err == nil || !strings.Contains(err.Error(), "takes the priority from its input") {
			t.Errorf("a start with a priority of its own: %v", err)
		}
		pass(time.Second)
		o.drain("a", "b", "c", "from-go", "urgent", "d")
	})
}

func TestFirstFanOutKeepsItsOrder(t *testing.T) {
	inOffice(t, (*testCluster).three, func(o *office) {
		o.hire("w", document)
		ids := []history.InstanceID{"j", "i", "h", "g", "f", "e", "d", "c", "b", "a"}
		_, err := client.Execute(o.within(time.Minute), o.via("ab"), fileDocuments, ids)
		o.must(err)
		o.begins(ids[:3]...)
		o.drain(ids...)
	})
}

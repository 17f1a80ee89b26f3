//go:build long

package reprisetest_test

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
	"github.com/reprise-run/reprise/reprisetest"
)

// paper is the input of an orchestrator that declares its queue.
type paper struct {
	Customer string
	Urgency  int    `json:",omitzero"`
	Tag      string `json:",omitzero"`
}

func placeOfPaper(p paper) reprise.Place {
	if p.Customer == "panic" {
		panic("no such customer")
	}
	return reprise.Place{Key: p.Customer, Priority: p.Urgency}
}

func tagsOfPaper(p paper) map[string]string {
	if p.Tag != "" {
		return map[string]string{p.Tag: "set"}
	}
	return map[string]string{"customer": p.Customer}
}

var (
	// bareClerk is what a caller has that does not know the declaration.
	bareClerk = reprise.NewOrchestrator[paper, reprise.None]("clerk")
	// filer runs a clerk for a customer, and returns why that has failed.
	filer = reprise.NewOrchestrator[string, string]("filer")
)

func clerkIn(q reprise.Queue) reprise.Orchestrator[paper, reprise.None] {
	return bareClerk.InQueue(q, placeOfPaper).WithTags(tagsOfPaper)
}

func bindClerk(d reprise.Orchestrator[paper, reprise.None]) func(*reprise.Registry) {
	return func(r *reprise.Registry) {
		reprise.Bind(r, d, func(o *reprise.Orchestration, _ paper) (reprise.None, error) { return obey(o, reprise.None{}) })
	}
}

func bindFiler(r *reprise.Registry) {
	reprise.Bind(r, filer, func(o *reprise.Orchestration, customer string) (string, error) {
		_, err := bareClerk.Call(o, paper{Customer: customer}, reprise.ChildID("child"))
		return fmt.Sprint(errors.Is(err, reprise.ErrQueueFull), errors.Is(err, reprise.ErrOwnPlace), " ", err), nil
	})
}

// file starts a clerk without its declaration.
func (q queueTest) file(id history.InstanceID, p paper, opts ...client.StartOption) {
	q.Helper()
	_, err := client.Run(q.Context(), q.c, bareClerk, p, append(opts, client.WithID(id))...)
	q.must(err)
}

func (q queueTest) status(id history.InstanceID) client.Instance {
	q.Helper()
	in, err := q.c.Status(q.Context(), id)
	q.must(err)
	return in
}

var acme = paper{Customer: "acme"}

func TestDeclarationHoldsForEveryStart(t *testing.T) {
	clerk := clerkIn(onePerKey)
	withQueues(t, func(q queueTest) {
		q.file("bare", acme, client.WithTags(map[string]string{"customer": "wrong", "own": "kept"}))
		_, err := client.Run(q.Context(), q.c, clerk, acme, client.WithID("typed"))
		q.must(err)
		q.file("later", acme, client.WithStartAt(time.Now().Add(time.Second)))
		q.want("bare=working typed=queued later=queued")
		q.file("elsewhere", acme, client.InQueue(refusing, "other"))
		q.file("misplaced", acme, client.InQueueNamed(onePerKey.Name(), "other"))
		q.file("urgent", paper{Customer: "acme", Urgency: 9})
		q.file("other", paper{Customer: "other"})
		q.tell("urgent", "end")
		q.want("elsewhere=queued misplaced=queued urgent=queued other=working")
		for _, id := range []history.InstanceID{"bare", "typed", "later", "elsewhere", "misplaced"} {
			if in := q.status(id); in.Queue != onePerKey.Name() || in.QueueKey != "acme" || in.Tags["customer"] != "acme" || (id == "bare") != (in.Tags["own"] == "kept") {
				t.Errorf("%s is in queue %q for %q, with tags %v", id, in.Queue, in.QueueKey, in.Tags)
			}
		}
		q.wantCounts(refusing, 0, 0)
		q.killCode()
		q.tell("bare", "end")
		time.Sleep(time.Minute) // simulated; until the loss of the code costs no place any more
		q.want("bare=Completed urgent=Completed typed=working later=queued")
		q.tell("typed", "end")
		q.want("later=working elsewhere=queued misplaced=queued")
	}, bindClerk(clerk))
}

func TestDeclaringCallerLearnsOfMistakesAtOnce(t *testing.T) {
	clerk := clerkIn(refusing)
	withQueues(t, func(q queueTest) {
		_, err := client.Run(q.Context(), q.c, clerk, acme)
		q.must(err)
		for want, try := range map[string]struct {
			in   paper
			opts []client.StartOption
		}{
			"no free place":         {in: acme},
			"control characters":    {in: paper{Customer: "a\nb"}},
			"from -100 to 100":      {in: paper{Urgency: 101}},
			"belongs to Reprise":    {in: paper{Tag: history.QueueTag}},
			"remove the options":    {opts: []client.StartOption{client.InQueue(onePerKey, "")}},
			`declares queue "refus`: {opts: []client.StartOption{client.WithPriority(1)}},
		} {
			if _, err := client.Run(q.Context(), q.c, clerk, try.in, append(try.opts, client.WithID("never"))...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
		q.want("never=none")
	}, bindClerk(clerk))
	r := reprise.NewRegistry()
	if reprise.Schedule(r, "s", clerk, acme, reprise.Cron("@daily"), reprise.ScheduleInQueue(r, onePerKey, "")); r.Err() == nil {
		t.Error("a schedule names another queue than its orchestrator")
	}
}

func TestStartFailsWithoutItsDeclaredPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.file("first", acme)
		q.file("refused", acme)
		q.file("bad-key", paper{Customer: "a\nb"})
		q.file("bad-tag", paper{Tag: "Reprise.x"})
		q.want("first=working refused=Failed bad-key=Failed bad-tag=Failed")
		for id, want := range map[history.InstanceID]string{"refused": "no free place", "bad-key": "invalid place", "bad-tag": "belongs to Reprise"} {
			if err := q.c.Outcome(q.status(id)); !strings.Contains(err.Error(), want) || errors.Is(err, reprise.ErrQueueFull) != (id == "refused") {
				t.Errorf("%s: %v, want %q", id, err, want)
			}
		}
		for customer, want := range map[string]string{"acme": "true false", "a\nb": "invalid place"} {
			if got, err := client.Execute(q.Context(), q.c, filer, customer); err != nil || !strings.Contains(got, want) {
				t.Errorf("the parent has got %q, want %q: %v", got, want, err)
			}
		}
		if got, err := client.Execute(q.Context(), q.c, filer, "free", client.InQueue(refusing, "parent")); err != nil || !strings.HasPrefix(got, "false true") {
			t.Errorf("the parent in the same queue has got %q: %v", got, err)
		}
		q.must(errors.Join(q.c.Rewind(q.Context(), "refused", ""), q.c.Rewind(q.Context(), "bad-key", "")))
		q.want("refused=queued bad-key=Failed")
		q.tell("first", "end")
		q.want("refused=working")
		q.wantCounts(refusing, 1, 0)
	}, bindClerk(clerkIn(refusing)), bindFiler)
}

func TestBrokenStartHoldsNobodyBack(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := obedientRegistry()
		bindClerk(clerkIn(onePerKey).Version("2"))(r)
		reprise.DefaultVersion(r, bareClerk.Version("2"))
		s := start(t, r, reprisetest.Patience(time.Minute), reprisetest.MayPark())
		q := queueTest{t, s, s.Client()}
		q.file("first", acme)
		q.want("first=working")
		_, err := q.c.Start(q.Context(), "clerk", history.Payload(`{"Customer":7}`), client.WithID("misfit"))
		q.must(err)
		q.file("panics", paper{Customer: "panic"})
		q.file("suspended", acme, client.WithStartAt(time.Now().Add(time.Second)))
		q.file("canceled", acme, client.WithStartAt(time.Now().Add(time.Second)))
		q.must(errors.Join(q.c.Suspend(q.Context(), "suspended", ""), client.Cancel(q.Context(), q.c, "canceled")))
		time.Sleep(2 * time.Second) // simulated; past these start times
		q.file("last", acme)
		q.file("other", paper{Customer: "other"})
		q.want("misfit=Pending panics=Pending suspended=Suspended canceled=Canceled last=queued other=working")
		for _, id := range []history.InstanceID{"misfit", "panics"} {
			if in := q.status(id); in.Parked == "" || in.Queue != "" {
				t.Errorf("%s is in queue %q, and parked for %q", id, in.Queue, in.Parked)
			}
		}
		if in := q.status("last"); in.Version != "2" || in.Status != history.Pending {
			t.Errorf("the last run is %v in version %q", in.Status, in.Version)
		}
		q.must(q.c.Resume(q.Context(), "suspended", ""))
		q.want("suspended=queued")
		q.tell("first", "end")
		q.want("suspended=working last=queued") // it has kept its age
	})
}

func TestRunIsSetUpOnce(t *testing.T) {
	var calls atomic.Int64
	fickle := bareClerk.InQueue(onePerKey, func(paper) reprise.Place { return reprise.Place{Key: fmt.Sprint(calls.Add(1))} })
	withQueues(t, func(q queueTest) {
		calls.Store(0)
		q.file("a", acme, client.WithTimeout(time.Minute))
		q.want("a=working")
		if in := q.status("a"); in.QueueKey != "1" || calls.Load() != 1 || in.Deadline.Sub(in.Created) != time.Minute {
			t.Errorf("key %q after %d calls, deadline %v", in.QueueKey, calls.Load(), in.Deadline)
		}
	}, bindClerk(fickle))
}

func TestPendingRunIsSteeredInItsDeclaredQueue(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.file("first", acme)
		q.file("late", acme, client.WithTimeout(time.Second))
		q.file("canceled", acme)
		q.file("restarted", acme)
		q.file("unset", acme, client.WithStartAt(time.Now().Add(time.Second)))
		q.must(errors.Join(client.Cancel(q.Context(), q.c, "canceled"), q.c.Terminate(q.Context(), "restarted", nil), q.c.Terminate(q.Context(), "unset", nil)))
		for _, id := range []history.InstanceID{"restarted", "unset"} {
			_, err := q.c.Restart(q.Context(), id, client.AllowRepeats())
			q.must(err)
		}
		q.want("first=working late=Canceled canceled=Canceled restarted=queued unset=queued")
		q.wantCounts(onePerKey, 1, 2)
	}, bindClerk(clerkIn(onePerKey)))
}

func TestJobsInAQueue(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var running, most atomic.Int64
		mail := reprise.NewActivity[int, int]("mail").JobsInQueue(reprise.NewQueue("mail", reprise.InAll(2)), nil)
		r := reprise.NewRegistry()
		reprise.Bind(r, mail, func(_ context.Context, n int) (int, error) {
			if now := running.Add(1); now > most.Load() {
				most.Store(now)
			}
			time.Sleep(time.Second)
			running.Add(-1)
			return n, nil
		})
		c := start(t, r).Client()
		var jobs []client.Handle[int]
		for n, job := range []reprise.Orchestrator[int, int]{mail.Job(), reprise.NewActivity[int, int]("mail").Job()} {
			for range 3 {
				h, err := client.Run(t.Context(), c, job, n)
				succeeds(t, err)
				jobs = append(jobs, h)
			}
		}
		for _, h := range jobs {
			_, err := h.Result(t.Context())
			succeeds(t, err)
		}
		if most.Load() != 2 {
			t.Errorf("%d jobs ran at once, want 2", most.Load())
		}
	})
}

func TestDeclarationDoesNotParkOpenParents(t *testing.T) {
	var declared atomic.Bool
	r, child := reprise.NewRegistry(), clerkIn(onePerKey)
	reprise.Bind(r, bareClerk, func(*reprise.Orchestration, paper) (reprise.None, error) { return reprise.None{}, nil })
	reprise.Bind(r, filer, func(o *reprise.Orchestration, customer string) (string, error) {
		clerk := bareClerk
		if declared.Load() {
			clerk = child
		}
		if _, err := clerk.Call(o, paper{Customer: customer}); err != nil {
			return "", err
		}
		return "filed", o.Sleep(time.Minute)
	})
	bothWays(t, func(t *testing.T, start starter) {
		declared.Store(false)
		s := start(t, r, reprisetest.Patience(time.Hour))
		q := queueTest{t, s, s.Client()}
		var parents []client.Handle[string]
		for _, customer := range []string{strings.Repeat("u", 2000), "panic"} {
			h, err := client.Run(t.Context(), q.c, filer, customer)
			q.must(err)
			parents = append(parents, h)
		}
		time.Sleep(time.Second) // simulated; the children end
		declared.Store(true)
		q.killCode()
		for _, h := range parents {
			if got, err := h.Result(t.Context()); got != "filed" || err != nil {
				t.Errorf("got %q, %v", got, err)
			}
		}
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

type postcard struct{ To string }

var (
	postLetter   = reprise.NewActivity[postcard, string]("letter.post", reprise.Retry(3, time.Second))
	errNoAddress = reprise.NewError("letter.no_address", "no such address")
)

// postOffice takes a minute for each attempt, and notes it.
type postOffice struct {
	mu            sync.Mutex
	keys          []string
	closed        bool
	running, most int
}

func (p *postOffice) post(ctx context.Context, l postcard) (string, error) {
	p.mu.Lock()
	p.keys, p.running, p.most = append(p.keys, reprise.Attempt(ctx).Key), p.running+1, max(p.most, p.running+1)
	p.mu.Unlock()
	select {
	case <-time.After(time.Minute):
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running--; p.closed {
		return "", errNoAddress
	}
	return "to " + l.To, ctx.Err()
}

func (p *postOffice) registry(opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, postLetter, p.post)
	return r
}

func TestJobWithAnIDADelayAndAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		c, ctx := reprisetest.Start(t, office.registry()).Client(), t.Context()
		at, queue := time.Now().Add(time.Hour), reprise.NewQueue("letters", reprise.PerKey(2))
		var jobs []client.Handle[string]
		for i := range 10 { // each one twice
			to := fmt.Sprint(i % 5)
			job, err := client.Run(ctx, c, postLetter.Job(), postcard{to}, client.StartOnce(history.InstanceID(to)), client.WithStartAt(at), client.InQueue(queue, "k"))
			if err != nil {
				t.Fatal(err)
			}
			jobs = append(jobs, job)
		}
		for _, job := range jobs {
			if got, err := job.Result(ctx); err != nil || got != "to "+string(job.ID()) || time.Now().Before(at) {
				t.Errorf("%s: %q, %v at %v", job.ID(), got, err, time.Now())
			}
		}
		if len(office.keys) != 5 || office.most != 2 {
			t.Errorf("%d attempts, %d at a time; want 5 and 2", len(office.keys), office.most)
		}
	})
}

func TestFailedJobIsRewoundWithItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		office := postOffice{closed: true}
		c, ctx := reprisetest.Start(t, office.registry()).Client(), t.Context()
		if _, err := client.Execute(ctx, c, postLetter.Job(), postcard{"ada"}, client.WithID("j")); !errors.Is(err, errNoAddress) || len(office.keys) != 3 {
			t.Fatalf("got %v after %d attempts", err, len(office.keys))
		}
		office.closed = false
		if err := c.Rewind(ctx, "j", "the office is open"); err != nil {
			t.Fatal(err)
		}
		if got, err := client.Attach(c, postLetter.Job(), "j").Result(ctx); err != nil || got != "to ada" {
			t.Errorf("got %q, %v", got, err)
		}
		if len(office.keys) != 4 || len(slices.Compact(slices.Clone(office.keys))) != 1 {
			t.Errorf("the attempts had the keys %q", office.keys)
		}
	})
}

func TestCanceledJobCancelsItsAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		c, ctx := reprisetest.Start(t, office.registry()).Client(), t.Context()
		job, err := client.Run(ctx, c, postLetter.Job(), postcard{"ada"})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := job.Cancel(ctx); err != nil {
			t.Fatal(err)
		}
		if in, err := c.Wait(ctx, job.ID()); err != nil || in.Status != history.Canceled || office.running != 0 {
			t.Errorf("it is %v, %v, with %d attempts running", in.Status, err, office.running)
		}
	})
}

func TestJobHasTheDefaultsOfItsRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		c := reprisetest.Start(t, office.registry(reprise.WithDefaultTimeout(time.Second))).Client()
		if _, err := client.Execute(t.Context(), c, postLetter.Job(), postcard{"ada"}); !errors.Is(err, reprise.ErrTimeout) {
			t.Errorf("got %v, want %v", err, reprise.ErrTimeout)
		}
	})
}

func TestSchedulesAndOrchestratorsStartJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		r, starter := office.registry(), reprise.NewOrchestrator[reprise.None, history.InstanceID]("starter")
		reprise.Schedule(r, "hourly", postLetter.Job(), postcard{"all"}, reprise.Every(time.Hour))
		reprise.Bind(r, starter, func(o *reprise.Orchestration, _ reprise.None) (history.InstanceID, error) {
			return postLetter.Job().StartDetached(o, postcard{"ada"})
		})
		n := reprisetest.Start(t, r, reprisetest.Fake(postLetter, func(context.Context, postcard) (string, error) { return "faked", nil }))
		if _, err := client.Execute(t.Context(), n.Client(), starter, reprise.None{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(150 * time.Minute)
		if got, want := reprisetest.Inputs(n, postLetter), []postcard{{"ada"}, {"all"}, {"all"}}; !slices.Equal(got, want) || len(office.keys) > 0 {
			t.Errorf("the fake got %v, want %v; the real one ran %d times", got, want, len(office.keys))
		}
	})
}

func TestWhichActivitiesHaveAJob(t *testing.T) {
	var office postOffice
	r, long := office.registry(), strings.Repeat("x", history.MaxNameBytes)
	reprise.Bind(r, reprise.NewActivity[postcard, string](long), office.post)
	reprise.BindOtherActivities(r, func(context.Context, string, reprise.Raw) (reprise.Raw, error) { return nil, nil })
	if got := r.Runnable(); r.Err() != nil || len(r.Orchestrators()) > 0 || !slices.Equal(got, []string{"activity:letter.post"}) {
		t.Errorf("it runs %q, and has bound %q; %v", got, r.Orchestrators(), r.Err())
	}
}

func TestTheUsersOrchestratorWinsOverAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		r := office.registry()
		reprise.Bind(r, postLetter.Job(), func(*reprise.Orchestration, postcard) (string, error) { return "mine", nil })
		if got, err := client.Execute(t.Context(), reprisetest.Start(t, r).Client(), postLetter.Job(), postcard{}); got != "mine" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestPreflightChecksOpenJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office postOffice
		c, ctx := reprisetest.Start(t, office.registry()).Client(), t.Context()
		if _, err := client.Run(ctx, c, postLetter.Job(), postcard{"ada"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if report, err := preflight.Run(ctx, c, office.registry()); err != nil || report.Instances != 1 {
			t.Errorf("the same code: %v, %v", report, err)
		}
		type renamed struct{ Receiver string }
		next := reprise.NewRegistry()
		reprise.Bind(next, reprise.NewActivity[renamed, string](postLetter.Name()), func(context.Context, renamed) (string, error) { return "", nil })
		if _, err := preflight.Run(ctx, c, next); !errors.Is(err, preflight.ErrMismatch) {
			t.Errorf("another input type: %v", err)
		}
	})
}

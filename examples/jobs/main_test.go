//go:build long

package main

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestMain(m *testing.M) { exampletest.Main(m, bind) }

// A node dies after it has sent a mail, and before that is recorded. The mail server also fails once. Each user gets
// one mail, although each job is started twice.
func TestEachMailIsSentOnceAlthoughANodeDies(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	var server outside.Service
	var mu sync.Mutex // guards the counts
	var asked, sending, most int
	world := exampletest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		asked, sending, most = asked+1, sending+1, max(most, sending+1)
		fails := asked == 3
		mu.Unlock()
		time.Sleep(20 * time.Millisecond) // so that requests overlap
		mu.Lock()
		sending--
		mu.Unlock()
		if fails {
			http.Error(w, "not now", http.StatusServiceUnavailable)
			return
		}
		server.ServeHTTP(w, r)
	}))
	c := exampletest.Start(t, world)
	ctx := exampletest.Context(t)

	const users = 30
	first := world.Hold("/mails")
	var jobs []client.Handle[int]
	var want []string
	for i := range 2 * users {
		user := fmt.Sprintf("user%02d", i%users)
		job, err := welcome(ctx, c.Client, user)
		if err != nil {
			t.Fatal(err)
		}
		if jobs = append(jobs, job); i < users {
			want = append(want, fmt.Sprintf(`/mails {"To":%q,"Text":"Welcome!"}`, user))
		}
		if i == users/2 {
			c.Kill(first.By())
		}
	}
	for i, job := range jobs {
		number, err := job.Result(ctx)
		if err != nil || server.Effects()[number-1] != want[i%users] {
			t.Fatalf("%s has the result %d, %v", job.ID(), number, err)
		}
	}
	exampletest.Equal(t, slices.Sorted(slices.Values(server.Effects())), want, nil)
	mu.Lock()
	defer mu.Unlock()
	if most > 5 {
		t.Errorf("%d mails were sent at a time", most)
	}
}

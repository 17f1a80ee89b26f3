//go:build long

package reprisetest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// withRequests runs a test with a run that pays, and then sends a request for each path. The server numbers its answers by
// their keys. The first requests get the statuses of trouble; 0 stands for an answer that is lost.
func withRequests(t *testing.T, paths []string, trouble []int, test func(d *bureau)) {
	var mu sync.Mutex
	answers := map[string]int{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		key, status := r.Header.Get("Idempotency-Key"), http.StatusOK
		if answers[key] == 0 {
			answers[key] = len(answers) + 1
		}
		if len(trouble) > 0 {
			status, trouble = trouble[0], trouble[1:]
		}
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Connection", "close")
		w.WriteHeader(status)
		fmt.Fprint(w, answers[key])
	}))
	defer server.Close()
	synctest.Test(t, func(t *testing.T) {
		test(newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			succeeds(t, durablehttp.Bind(r, durablehttp.Config{AllowedHosts: []string{"127.0.0.1"}, AllowPrivate: []string{"127.0.0.1"}}))
			return startInNode(t, r, opts...)
		}, func(o *reprise.Orchestration) (all string, err error) {
			_, err = bureauPay.Call(o, "a")
			for i := 0; i < len(paths) && err == nil; i++ {
				var resp durablehttp.Response
				resp, err = durablehttp.Call(o, durablehttp.Request{Method: http.MethodPost, URL: server.URL + paths[i], Retry: durablehttp.Retry{Attempts: 2}})
				all += string(resp.Body)
			}
			return all, err
		}))
	})
}

// attempts returns the numbers of all attempts of requests.
func (d *bureau) attempts() (all []string) {
	for e, err := range d.Client().History(d.t.Context(), "order", "") {
		if succeeds(d.t, err); history.StepOf(e.Body) == "reprise.http" && e.ID != history.NoID {
			all = append(all, fmt.Sprint(e.ID))
		}
	}
	return all
}

func TestAnyAttemptMeansItsRequest(t *testing.T) {
	for _, status := range []int{http.StatusServiceUnavailable, 0} {
		for attempt := range 2 {
			t.Run(fmt.Sprint("attempt ", attempt, " after ", status), func(t *testing.T) {
				withRequests(t, []string{"/ask", "/send"}, []int{status}, func(d *bureau) {
					d.is(d.start(), "12", "pay(a)")
					point := d.attempts()[attempt]
					d.plans(point, "chosen[] pay:result-kept reprise.http:new-key reprise.http:unclaimed")
					d.Crash()
					d.is(d.rewind(point), "32", "")
				})
			})
		}
	}
}

func TestNameOfARetriedRequestMeansOneStep(t *testing.T) {
	withRequests(t, []string{"/ask"}, []int{http.StatusServiceUnavailable}, func(d *bureau) {
		d.is(d.start(), "1", "pay(a)")
		d.is(d.rewind("reprise.http"), "2", "")
	})
}

// The status 503 is a result for the history. But the request has none, and may have acted.
func TestFailedRequestKeepsItsKeyFromAnyAttempt(t *testing.T) {
	withRequests(t, []string{"/ask"}, []int{http.StatusServiceUnavailable, 0}, func(d *bureau) {
		d.is(d.start(), "Failed", "pay(a)")
		d.is(d.rewind(d.attempts()[0]), "1", "")
	})
}

func TestForkFromARequestGetsANewKey(t *testing.T) {
	withRequests(t, []string{"/ask"}, []int{http.StatusServiceUnavailable}, func(d *bureau) {
		d.is(d.start(), "1", "pay(a)")
		c, ctx := d.Client(), d.t.Context()
		_, err := c.ForkWith(ctx, "order", 0, client.ForkOptions{ID: "fork", Guard: backTo(d.attempts()[1]), Undone: history.Undone("").AllowRepeats()})
		succeeds(d.t, err)
		if got, err := client.Attach(c, bureauRun, "fork").Result(ctx); got != "2" || err != nil {
			d.t.Errorf("the fork has got %q, %v", got, err)
		}
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/timeline"
)

func TestRetryAfter(t *testing.T) {
	type options = []reprise.ActivityOption
	handler := func(wait time.Duration) reprise.ActivityOption {
		return reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) {
			return wait, c.Attempt < 3 && (c.RetryAfter == time.Minute) == (c.Attempt == 1)
		})
	}
	// The first attempt asks for a minute, and the others ask for nothing.
	cases := []struct {
		name    string
		options options
		took    time.Duration
	}{
		{"policy", options{reprise.Retry(3, time.Second, reprise.MaxInterval(5*time.Second))}, 62 * time.Second},
		{"slow-policy", options{reprise.Retry(2, time.Hour)}, time.Minute},
		{"local", options{reprise.Retry(3, time.Second), reprise.Local()}, 62 * time.Second},
		{"handler", options{handler(time.Second)}, 61 * time.Second},
		{"slow-handler", options{handler(2 * time.Minute)}, 4 * time.Minute},
		{"no-retry", nil, 0},
		{"total-time", options{reprise.Retry(3, time.Second, reprise.TotalTime(30*time.Second))}, 0},
		{"close", options{reprise.Retry(3, time.Second), reprise.ScheduleToClose(30 * time.Second)}, 0},
	}
	bothWays(t, func(t *testing.T, start starter) {
		busy := reprise.NewError("provider_busy", "busy")
		ask, try := reprise.NewActivity[int, reprise.None]("ask"), reprise.NewOrchestrator[int, time.Duration]("try")
		r := reprise.NewRegistry()
		reprise.Bind(r, ask, reprise.NoOutput(func(ctx context.Context, i int) error {
			switch {
			case reprise.Attempt(ctx).Number > 1:
				return busy
			case i%2 == 1:
				return reprise.HoldAll(busy, time.Minute) // without a limiter, it is the same
			}
			return reprise.RetryAfter(busy, time.Minute)
		}))
		reprise.Bind(r, try, func(o *reprise.Orchestration, i int) (time.Duration, error) {
			began := o.Now()
			if _, err := ask.Call(o, i, cases[i].options...); !errors.Is(err, busy) {
				return 0, errors.Join(errors.New("the error of the activity is missing"), err)
			}
			return o.Now().Sub(began).Round(time.Second), nil
		})
		node := start(t, r)
		for i, c := range cases {
			id := reprise.InstanceID(c.name)
			if took, err := client.Execute(t.Context(), node.Client(), try, i, client.WithID(id)); err != nil || took != c.took {
				t.Errorf("%s: took %v, %v; want %v", c.name, took, err, c.took)
			}
			line, err := node.Client().Timeline(t.Context(), id, timeline.Query{})
			if err != nil || !slices.ContainsFunc(line.Rows, showsTheWait) {
				t.Errorf("%s: the timeline does not show the wait: %+v, %v", c.name, line.Rows, err)
			}
		}

		h, err := client.Run(t.Context(), node.Client(), try, 0)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // into the wait, which must survive the crash
		node.Crash()
		if took, err := h.Result(t.Context()); err != nil || took != cases[0].took {
			t.Errorf("through a crash: took %v, %v", took, err)
		}
	})
}

func showsTheWait(row timeline.Row) bool {
	const note = "busy (retry after 1m0s)"
	return slices.ContainsFunc(row.Segments, func(s timeline.Segment) bool { return strings.HasSuffix(s.Error, note) })
}

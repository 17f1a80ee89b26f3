package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// tender is an auction that sets its timers again for each offer.
type tender struct {
	LastCall, Closes time.Time
	Seen             []string
}

var (
	holdTender  = reprise.NewOrchestrator[tender, []string]("tender.hold")
	reviewOffer = reprise.NewActivity[string, reprise.None]("tender.review")
	tenderOffer = reprise.NewEvent[string]("offer")
)

func (s tender) hold(o *reprise.Orchestration, continues bool) ([]string, error) {
	for {
		offer := tenderOffer.Receive(o)
		cases := []reprise.Awaitable{offer, o.Timer(s.Closes.Sub(o.Now()))}
		if !slices.Contains(s.Seen, "last call") {
			cases = append(cases, o.Timer(s.LastCall.Sub(o.Now())))
		}
		first, err := reprise.Race(o, cases...)
		if err != nil || first == 1 {
			return s.Seen, err
		}
		if first == 2 {
			s.Seen = append(s.Seen, "last call")
			continue
		}
		name, err := offer.Await(o)
		if err != nil {
			return nil, err
		}
		if _, err := reviewOffer.Call(o, name); err != nil {
			return nil, err
		}
		if s.Seen = append(s.Seen, name); continues {
			return nil, holdTender.ContinueAsNew(o, s)
		}
	}
}

func TestDeadlineKeepsItsPlaceAmongMessages(t *testing.T) {
	right := []string{"a", "b", "last call", "c"}
	for name, c := range map[string]struct {
		rules                         rules
		review                        time.Duration
		continues, suspended, rewound bool
		want                          []string
	}{
		"quick":                {rules: newRules, want: right},
		"slow":                 {rules: newRules, review: time.Hour, want: right},
		"slow, continues":      {rules: newRules, review: time.Hour, continues: true, want: right},
		"suspended":            {rules: newRules, suspended: true, want: right},
		"suspended, continues": {rules: newRules, suspended: true, continues: true, want: right},
		"rewound":              {rules: newRules, review: time.Hour, rewound: true, want: right},
		"old rules":            {rules: oldRules, review: time.Hour, want: []string{"a", "b", "c", "late"}},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				var failed atomic.Bool
				r := c.rules.registry()
				reprise.Bind(r, holdTender, func(o *reprise.Orchestration, s tender) ([]string, error) { return s.hold(o, c.continues) })
				reprise.Bind(r, reviewOffer, reprise.NoOutput(func(ctx context.Context, _ string) error {
					for end := time.Now().Add(c.review); time.Now().Before(end); {
						time.Sleep(5 * time.Minute) // simulated; offers pile up meanwhile
						if err := reprise.Heartbeat(ctx, nil); err != nil {
							return err
						}
					}
					if c.rewound && !failed.Swap(true) {
						return reprise.NewError("refused", "the registry of bidders is down")
					}
					return nil
				}))
				cl, ctx := start(t, r).Client(), t.Context()
				in := tender{LastCall: time.Now().Add(5 * time.Minute), Closes: time.Now().Add(7 * time.Minute)}
				h, err := client.Run(ctx, cl, holdTender, in, client.WithID("tender"))
				must(err)
				if c.suspended {
					must(cl.Suspend(ctx, "tender", ""))
				}
				for _, offer := range []string{"a", "b", "c", "late"} {
					time.Sleep(2 * time.Minute) // simulated
					if err := client.Raise(ctx, cl, "tender", tenderOffer, offer); !errors.Is(err, client.ErrNotTaken) {
						must(err)
					}
				}
				if c.suspended {
					must(cl.Resume(ctx, "tender", ""))
				}
				if c.rewound {
					_, err := cl.Wait(ctx, "tender")
					must(err)
					must(cl.Rewind(ctx, "tender", ""))
				}
				if got, err := h.Result(ctx); err != nil || !slices.Equal(got, c.want) {
					t.Errorf("got %q, %v; want %q", got, err, c.want)
				}
			})
		})
	}
}

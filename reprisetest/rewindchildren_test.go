//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// A parent that takes an unknown outcome for a clear failure pays in another way, and so pays twice.
func TestChildThatCannotRunAgainKeepsItsOutcome(t *testing.T) {
	type payment struct{ Locks, Unknown bool }
	var (
		buyer = reprise.NewOrchestrator[payment, reprise.None]("buyer")
		payer = reprise.NewOrchestrator[payment, reprise.None]("payer")
		purse = reprise.NewEntity[int]("purse")
		spend = reprise.NewOperation[reprise.None, reprise.None](purse, "spend")
	)
	bind := func(r *reprise.Registry) {
		reprise.Bind(r, spend, func(_ *reprise.EntityContext, _ *int, none reprise.None) (reprise.None, error) { return none, nil })
		reprise.Bind(r, payer, func(o *reprise.Orchestration, p payment) (none reprise.None, _ error) {
			result := errors.New("declined")
			if p.Unknown {
				result = reprise.ErrOutcomeUnknown
			}
			if !p.Locks {
				return none, result
			}
			return none, reprise.Critical(o, reprise.Lock(purse.Key("x")), func(s *reprise.Section) error {
				_, err := reprise.Do(s, purse.Key("x"), spend, none)
				return errors.Join(err, result)
			})
		})
		reprise.Bind(r, buyer, func(o *reprise.Orchestration, p payment) (reprise.None, error) {
			none, err := payer.Call(o, p, reprise.InQueue(newestOnly, "acme"), reprise.ChildID("child"))
			return none, fmt.Errorf("unknown=%v: %w", errors.Is(err, reprise.ErrOutcomeUnknown), err)
		})
	}
	for refusal, prepare := range map[string]func(queueTest){
		"critical section": func(queueTest) {},
		"newer":            func(q queueTest) { q.start(newestOnly, "new") },
		"that ID exists": func(q queueTest) {
			_, err := q.c.Purge(q.Context(), "child")
			q.must(err)
			q.start(onePerKey, "child")
		},
	} {
		for _, unknown := range []bool{false, true} {
			t.Run(fmt.Sprint(refusal, ", unknown=", unknown), func(t *testing.T) {
				withQueues(t, func(q queueTest) {
					wantFailure := func(cause string) {
						q.Helper()
						time.Sleep(time.Minute) // simulated; until the parent has ended
						_, err := client.Attach(q.c, buyer, "parent").Result(q.Context())
						if text := fmt.Sprint(err); !strings.Contains(text, fmt.Sprint("unknown=", unknown)) || !strings.Contains(text, cause) {
							q.Fatalf("the parent ends with %v; want unknown=%v and %q", err, unknown, cause)
						}
					}
					_, err := client.Run(q.Context(), q.c, buyer, payment{refusal == "critical section", unknown}, client.WithID("parent"))
					q.must(err)
					wantFailure("")
					prepare(q)
					for range 2 {
						q.must(q.c.Rewind(q.Context(), "parent", ""))
						wantFailure(refusal)
					}
				}, bind)
			})
		}
	}
}

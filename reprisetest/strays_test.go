//go:build long

package reprisetest_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/oldruns"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestUndoWaitsForFunctionsBelowAChild(t *testing.T) {
	nested, timeout := reprise.NewOrchestrator[string, int]("nested"), reprise.Timeout(time.Second)
	for name, c := range map[string]struct {
		levels  string // one character each
		options []reprise.ActivityOption
		grace   time.Duration
	}{
		"local in a child":      {".", []reprise.ActivityOption{timeout, reprise.Local()}, 6 * time.Second},
		"local in a grandchild": {"..", []reprise.ActivityOption{timeout, reprise.Local()}, 6 * time.Second},
		"timed out":             {"..", []reprise.ActivityOption{timeout}, 0},
		"canceled":              {"...", nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				var b graceBank
				r := b.registry(rules, func(o *reprise.Orchestration, in string) (_ int, err error) {
					saga := reprise.Saga{Grace: c.grace}
					defer saga.Compensate(o, &err)
					_, err = reprise.Step(o, &saga, nested, graceRefund, in).Await(o)
					return 0, errors.Join(err, errors.New("sold out"))
				}, localGrace)
				reprise.Bind(r, nested, func(o *reprise.Orchestration, levels string) (int, error) {
					if len(levels) > 1 {
						return nested.Call(o, levels[1:])
					}
					return graceCharge.Call(o, "slow", c.options...)
				})
				n := start(t, r)
				began := time.Now()
				_, err := client.Execute(t.Context(), n.Client(), graceOrder, c.levels, client.WithTimeout(2*time.Second))
				if got, took := strings.Join(b.read(), " "), time.Since(began); got != "begin end refund" || took >= reprise.DefaultGrace {
					t.Errorf("got %q after %v of simulated time; error: %v", got, took, err)
					time.Sleep(5 * time.Second)
				}
			})
		})
	}
}

func TestErrNotBegunDoesNotSpreadToOtherSteps(t *testing.T) {
	half, nowhere := reprise.NewOrchestrator[string, int]("half"), reprise.OnNodes("no=node")
	for name, code := range map[string]func(*reprise.Orchestration) (int, error){
		"child returns it": func(o *reprise.Orchestration) (int, error) { return half.Call(o, "ok") },
		"joined by All": func(o *reprise.Orchestration) (int, error) {
			_, err := reprise.All(o, graceCharge.Start(o, "ok"), graceCharge.Start(o, "ok", nowhere, reprise.ScheduleToStart(time.Second)))
			return 0, err
		},
		"cause of a cancellation": func(o *reprise.Orchestration) (int, error) {
			runs := graceCharge.Start(o, "slow")
			_, err := graceCharge.Call(o, "ok", nowhere, reprise.ScheduleToStart(time.Second))
			o.Cancel(err)
			oldruns.AwaitEnd(o, 0, runs)
			return runs.Await(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				var b graceBank
				r := b.registry(rules, func(o *reprise.Orchestration, _ string) (int, error) {
					_, err := code(o)
					if errors.Is(err, reprise.ErrNotBegun) || !errors.Is(err, reprise.ErrTimeout) {
						return 0, err
					}
					return 0, nil
				})
				reprise.Bind(r, half, func(o *reprise.Orchestration, in string) (int, error) {
					_, _ = graceCharge.Call(o, in)
					return 0, o.Within(time.Second, func(o *reprise.Orchestration) error {
						waits := graceCharge.Start(o, in, nowhere)
						oldruns.AwaitEnd(o, 0, waits)
						_, err := waits.Await(o)
						return err
					})
				})
				if _, err := client.Execute(t.Context(), start(t, r).Client(), graceOrder, ""); err != nil || len(b.read()) == 0 {
					t.Errorf("after %q, the step has the error %v", b.read(), err)
				}
			})
		})
	}
}

func TestUndoWaitsHoweverAChildEnds(t *testing.T) {
	child, timeout := reprise.NewOrchestrator[string, int]("lenient"), reprise.Timeout(time.Second)
	leaves := map[string]func(*reprise.Orchestration){
		"activity":   func(o *reprise.Orchestration) { _, _ = graceCharge.Call(o, "slow", timeout) },
		"local":      func(o *reprise.Orchestration) { _, _ = graceCharge.Call(o, "slow", timeout, reprise.Local()) },
		"grandchild": func(o *reprise.Orchestration) { _, _ = child.Call(o, "activity succeeds") },
		"pending":    func(o *reprise.Orchestration) { graceCharge.Start(o, "slow"); _ = o.Sleep(time.Second) },
		"running":    func(o *reprise.Orchestration) { _, _ = graceChild.Call(o, "slow") },
		"paused":     func(o *reprise.Orchestration) { _, _ = graceCharge.Call(o, "slow "+o.NewID(), reprise.Local()) },
		"nothing":    func(*reprise.Orchestration) {},
	}
	for _, story := range []string{
		"activity succeeds", "local succeeds", "grandchild succeeds", "pending succeeds",
		"local panics", "grandchild panics", "grandchild continues", "pending continues",
		"local terminated", "grandchild terminated", "running terminated", "paused terminated",
	} {
		t.Run(story, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				var b graceBank
				r := b.registry(rules, func(o *reprise.Orchestration, in string) (_ int, err error) {
					saga := reprise.Saga{Grace: 6 * time.Second}
					defer saga.Compensate(o, &err)
					_, err = reprise.Step(o, &saga, child.With(reprise.ChildID("child")), graceRefund, in).Await(o)
					return 0, errors.Join(err, errors.New("sold out"))
				}, localGrace)
				reprise.Bind(r, child, func(o *reprise.Orchestration, story string) (int, error) {
					left, end, _ := strings.Cut(story, " ")
					switch leaves[left](o); end {
					case "panics":
						_ = o.Sleep(time.Millisecond) // a turn that parks is not recorded
						panic("the bug")
					case "continues":
						return 0, child.ContinueAsNew(o, "nothing succeeds")
					case "terminated":
						return 0, o.Sleep(time.Hour)
					}
					return 0, nil
				})
				c := start(t, r, reprisetest.MayPark()).Client()
				h, err := client.Run(t.Context(), c, graceOrder, story)
				if err == nil && strings.HasSuffix(story, "terminated") {
					time.Sleep(2 * time.Second) // into the charge
					err = c.Terminate(t.Context(), "child", nil)
				}
				if err == nil && strings.HasSuffix(story, "panics") {
					eventually(t, "the child is parked", func() bool { in, _ := c.Status(t.Context(), "child"); return in.Parked != "" })
					err = c.LetFail(t.Context(), "child")
				}
				if err != nil {
					t.Fatal(err)
				}
				if _, err := h.Result(t.Context()); strings.Join(b.read(), " ") != "begin end refund" {
					t.Errorf("got %q; error: %v", b.read(), err)
					time.Sleep(5 * time.Second) // until the function has returned
				}
			})
		})
	}
}

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/reprisetest"
)

type (
	fullPrice struct {
		Cents int
		Text  string
	}
	reducedPrice struct {
		Cents, Discount int
		Text            string
	}
)

// priceShop has an orchestrator of which a test can deploy another release.
type priceShop struct {
	*reprise.Registry
	release atomic.Int32

	mu    sync.Mutex
	calls []string
}

var priceOrder = reprise.NewOrchestrator[reprise.None, reprise.None]("order")

func newPriceShop(order func(o *reprise.Orchestration, release int) error, opts ...reprise.RegistryOption) *priceShop {
	s := &priceShop{Registry: reprise.NewRegistry(opts...)}
	reprise.Bind(s.Registry, priceOrder, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
		return order(o, int(s.release.Load()))
	}))
	for _, name := range []string{"charge", "refund"} {
		reprise.Bind(s.Registry, reprise.NewActivity[reducedPrice, reducedPrice](name), func(_ context.Context, p reducedPrice) (reducedPrice, error) {
			return p, s.note(name, p)
		})
	}
	reprise.Bind(s.Registry, reprise.NewOrchestrator[reducedPrice, reducedPrice]("pay"), func(o *reprise.Orchestration, p reducedPrice) (reducedPrice, error) {
		return priceCharge.Call(o, p)
	})
	reprise.Bind(s.Registry, priceDebit, func(_ *reprise.EntityContext, _ *int, p reducedPrice) (reducedPrice, error) {
		return p, s.note("charge", p)
	})
	return s
}

var (
	priceCharge  = reprise.NewActivity[reducedPrice, reducedPrice]("charge")
	priceRefund  = reprise.NewActivity[reducedPrice, reducedPrice]("refund")
	priceAccount = reprise.NewEntity[int]("account")
	priceDebit   = reprise.NewOperation[reducedPrice, reducedPrice](priceAccount, "debit")
	errNoStock   = reprise.NewError("no_stock", "no stock")
)

// note refuses a price of 0.
func (s *priceShop) note(what string, p reducedPrice) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls = append(s.calls, fmt.Sprint(what, " ", p.Discount)); p.Cents == 0 {
		return reprise.NewError("refused", "declined")
	}
	return nil
}

func (s *priceShop) expect(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.calls, want) {
		t.Fatalf("calls with their discounts: %q, want %q", s.calls, want)
	}
}

// open starts an order, which waits for four minutes after its first step.
func (s *priceShop) open(t *testing.T, start starter, opts ...reprisetest.Option) *site {
	n := start(t, s.Registry, opts...)
	if _, err := client.Run(t.Context(), n.Client(), priceOrder, reprise.None{}, client.WithID("o")); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute) // simulated, as are all sleeps here
	return n
}

// deploy lets another release run for six minutes.
func (s *priceShop) deploy(n *site, release int32) {
	synctest.Wait() // what is due now still belongs to the old release
	s.release.Store(release)
	n.killCode()
	time.Sleep(6 * time.Minute)
	synctest.Wait() // a sleep alone does not order what the code wrote before what the test reads
}

// stepThenFail is a saga that fails four minutes after its step.
func stepThenFail(o *reprise.Orchestration, step func(*reprise.Saga)) (err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	step(&saga)
	return errors.Join(o.Sleep(4*time.Minute), errNoStock)
}

type priceCase struct {
	name  string
	do    reprise.Doer[reducedPrice, reducedPrice]
	bytes int
	codec reprise.Codec
}

func (c priceCase) options() []reprise.RegistryOption {
	if c.codec == nil {
		return nil
	}
	return []reprise.RegistryOption{reprise.WithCodec(c.codec)}
}

func (c priceCase) price(cents, release int) reducedPrice {
	return reducedPrice{cents, 10 + release, strings.Repeat("x", c.bytes)}
}

var pricePay = reprise.NewOrchestrator[reducedPrice, reducedPrice]("pay")

func TestUndoGetsTheInputWithWhichItsStepRan(t *testing.T) {
	for _, c := range []priceCase{
		{"activity", priceCharge, 0, nil},
		{"large activity", priceCharge, 8 << 10, nil},
		{"large local activity", priceCharge.With(reprise.Local()), 8 << 10, nil},
		{"large child", pricePay, 8 << 10, nil},
		{"large operation", priceDebit.On(priceAccount.Key("a")), 8 << 10, nil},
		{"nonce", priceCharge, 8 << 10, reprisetest.SaltedCodec},
	} {
		t.Run(c.name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := newPriceShop(func(o *reprise.Orchestration, release int) error {
					return stepThenFail(o, func(saga *reprise.Saga) { reprise.Step(o, saga, c.do, priceRefund, c.price(100, release)) })
				}, c.options()...)
				s.deploy(s.open(t, start), 1)
				s.expect(t, "charge 10", "refund 10")
			})
		})
	}
}

func TestRetryGetsTheInputOfTheFirstAttempt(t *testing.T) {
	twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 4 * time.Minute, c.Attempt < 2 })
	for _, c := range []priceCase{
		{"large activity", priceCharge.With(twice), 8 << 10, nil},
		{"local activity", priceCharge.With(twice, reprise.Local()), 0, nil},
		{"child", pricePay.With(twice), 0, nil},
		{"operation", priceDebit.On(priceAccount.Key("a"), twice), 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := newPriceShop(func(o *reprise.Orchestration, release int) error {
					_, err := reprise.Step(o, new(reprise.Saga), c.do, priceRefund, c.price(0, release)).Await(o)
					return err
				}, c.options()...)
				s.deploy(s.open(t, start), 1)
				s.expect(t, "charge 10", "charge 10")
			})
		})
	}
}

func TestLostLocalAttemptIsRepeatedWithItsInput(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		hang := reprise.NewActivity[reducedPrice, reprise.None]("hang", reprise.Local())
		s := newPriceShop(func(o *reprise.Orchestration, release int) error {
			_, err := hang.Call(o, priceCase{}.price(100, release))
			return err
		})
		reprise.Bind(s.Registry, hang, reprise.NoOutput(func(ctx context.Context, p reducedPrice) error {
			reprise.Attempt(ctx)
			err := s.note("charge", p)
			if s.release.Load() == 0 {
				<-ctx.Done()
			}
			return errors.Join(err, ctx.Err())
		}))
		n := start(t, s.Registry)
		if _, err := client.Run(t.Context(), n.Client(), priceOrder, reprise.None{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // simulated
		s.deploy(n, 1)
		s.expect(t, "charge 10", "charge 10")
	})
}

func TestUndoWaitsForCodeThatHasAllOfItsStep(t *testing.T) {
	large := priceCase{bytes: 80 << 10}
	plainRefund := reprise.NewActivity[fullPrice, reprise.None]("refund")
	for name, c := range map[string]struct {
		cause string
		step  func(o *reprise.Orchestration, saga *reprise.Saga, release int)
	}{
		"field of the input": {`field "Discount"`, func(o *reprise.Orchestration, saga *reprise.Saga, release int) {
			if release == 0 {
				reprise.Step(o, saga, priceCharge, priceRefund.With(reprise.Local()), priceCase{}.price(100, 0))
			} else {
				reprise.Step(o, saga, reprise.NewActivity[fullPrice, reprise.None]("charge"), plainRefund.With(reprise.Local()), fullPrice{Cents: 100})
			}
		}},
		"field of the output": {`field "Discount"`, func(o *reprise.Orchestration, saga *reprise.Saga, release int) {
			if release == 0 {
				reprise.Step(o, saga, priceCharge, priceRefund, priceCase{}.price(100, 0))
			} else {
				reprise.StepWithOutput(o, saga, reprise.NewActivity[reducedPrice, fullPrice]("charge"),
					reprise.NewActivity[reprise.Undo[reducedPrice, fullPrice], reprise.None]("refund"), priceCase{}.price(100, 0))
			}
		}},
		"only a digest": {"began with another input", func(o *reprise.Orchestration, saga *reprise.Saga, release int) {
			reprise.Step(o, saga, priceCharge.With(reprise.Local()), priceRefund, large.price(100, release))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := newPriceShop(func(o *reprise.Orchestration, release int) error {
					return errors.Join(stepThenFail(o, func(saga *reprise.Saga) { c.step(o, saga, release) }), o.Sleep(8*time.Minute))
				})
				n := s.open(t, start, reprisetest.MayPark())
				s.deploy(n, 1)
				s.expect(t, "charge 10")
				if why, err := n.Client().Why(t.Context(), "o"); err != nil || !strings.Contains(why.String(), c.cause) {
					t.Errorf("why: %v, %v; want %s", why, err, c.cause)
				}
				s.deploy(n, 0)
				s.expect(t, "charge 10", "refund 10")
				s.deploy(n, 1) // the undo is recorded, so any release can end the order
				if got, err := n.Client().Status(t.Context(), "o"); err != nil || got.Status != history.Failed {
					t.Errorf("status: %+v, %v", got, err)
				}
			})
		})
	}
}

func TestUndoAfterARewindGetsTheInputOfTheKeptStep(t *testing.T) {
	for name, do := range map[string]reprise.Doer[reducedPrice, reducedPrice]{"activity": priceCharge, "local": priceCharge.With(reprise.Local())} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := newPriceShop(func(o *reprise.Orchestration, release int) error {
					_, declined := reprise.NewActivity[reprise.None, reprise.None]("check").Call(o, reprise.None{})
					step := func(saga *reprise.Saga) {
						_, _ = reprise.Step(o, saga, do, priceRefund, reducedPrice{Cents: 100, Discount: int(o.Now().Unix())}).Await(o)
					}
					if declined != nil {
						step(new(reprise.Saga))
						return declined
					}
					return stepThenFail(o, step)
				})
				reprise.Bind(s.Registry, reprise.NewActivity[reprise.None, reprise.None]("check"), reprise.NoOutput(func(context.Context, reprise.None) error {
					return map[int32]error{0: errNoStock}[s.release.Load()]
				}))
				n := s.open(t, start)
				s.release.Store(1)
				if err := n.Client().RewindWith(t.Context(), "o", decide(history.RunAgain, "check")); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute) // simulated
				s.deploy(n, 1)
				s.expect(t, s.calls[0], strings.Replace(s.calls[0], "charge", "refund", 1))
			})
		})
	}
}

// A run of an old release may have a step of which a replay gets only the size of a large input.
func TestUndoWaitsIfAnOmittedInputHasAnotherSize(t *testing.T) {
	load := func(bytes int) *engine.Execution {
		program, err := newPriceShop(func(o *reprise.Orchestration, _ int) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			_, err = reprise.Step(o, &saga, priceCharge, priceRefund, priceCase{bytes: bytes}.price(100, 0)).Await(o)
			return errors.Join(err, errNoStock)
		}, oldrules.Option()).OrchestratorOf("order", "")
		if err != nil {
			t.Fatal(err)
		}
		x := engine.New(program, engine.Identity{})
		t.Cleanup(func() { go x.Close() }) // Close ends its goroutine
		return x
	}
	arrive := func(b history.Body) []history.Event {
		return []history.Event{{ID: history.NoID, Time: time.Unix(1e9, 0), Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: b}}
	}
	past := arrive(&history.ExecutionStarted{Name: "order"})
	first, err := load(4000).Run(past)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range first.Decided {
		past = append(past, e.WithoutPayload())
	}
	for bytes, waits := range map[int]bool{4000: false, 4001: true} {
		x := load(bytes)
		if err := x.Replay(past); err != nil {
			t.Fatal(err)
		}
		if _, err := x.Run(arrive(&history.TaskCompleted{TaskID: past[len(past)-1].ID})); errors.As(err, new(*history.NondeterminismError)) != waits {
			t.Errorf("%d bytes: %v", bytes, err)
		}
	}
}

// With keys, a local activity records an input whole of which it had only a digest before.
func TestEncryptionDoesNotChangeTheInputOfALocalActivity(t *testing.T) {
	encrypted, err := encryption.FromText("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	load := func(codec reprise.Codec, release int) *engine.Execution {
		c := priceCase{bytes: 4000, codec: codec}
		program, err := newPriceShop(func(o *reprise.Orchestration, _ int) error {
			_, err := priceCharge.Call(o, c.price(100, release), reprise.Local())
			return err
		}, c.options()...).OrchestratorOf("order", "")
		if err != nil {
			t.Fatal(err)
		}
		x := engine.New(program, engine.Identity{})
		t.Cleanup(func() { go x.Close() }) // Close ends its goroutine
		x.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
			if task.Uncommitted {
				return nil, nil, engine.ErrCommitFirst
			}
			return nil, nil, nil
		})
		return x
	}
	turn := history.Event{ID: history.NoID, Body: history.OrchestratorStarted{}}
	past := []history.Event{turn, {ID: history.NoID, Body: &history.ExecutionStarted{Name: "order"}}}
	first, err := load(nil, 0).Run(past)
	if err != nil {
		t.Fatal(err)
	}
	past = append(past, first.Decided...)
	for release, waits := range []bool{false, true} {
		x := load(encrypted, release)
		if err := x.Replay(past); err != nil {
			t.Fatal(err)
		}
		if _, err := x.Run([]history.Event{turn}); (err != nil) != waits {
			t.Errorf("release %d: %v", release, err)
		}
	}
}

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	purchase = reprise.NewOrchestrator[order, string]("purchase")
	deliver  = reprise.NewOrchestrator[string, string]("deliver")
	withdraw = reprise.NewOperation[int, int](accounts, "Withdraw")
)

// realShop has one step of each kind. Each says that it is real.
func realShop(opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, purchase, func(o *reprise.Orchestration, in order) (string, error) {
		paid, err1 := charge.Call(o, in)
		fee, err2 := charge.Call(o, order{"fee", 1}, reprise.Local())
		sent, err3 := deliver.Version("2").Call(o, in.ID)
		_, err4 := deposit.Call(o, accounts.Key("shop"), in.Cents)
		left, err5 := withdraw.Call(o, accounts.Key("shop"), 1)
		return fmt.Sprintln(paid, fee, sent, left), errors.Join(err1, err2, err3, err4, err5)
	})
	reprise.Bind(r, charge, func(context.Context, order) (string, error) { return "real", nil })
	for _, version := range []string{"1", "2"} {
		reprise.Bind(r, deliver.Version(version), func(o *reprise.Orchestration, _ string) (string, error) { return "real", o.Sleep(time.Second) })
	}
	reprise.Bind(r, deposit, func(_ *reprise.EntityContext, a *account, cents int) (int, error) { a.Cents += cents; return 0, nil })
	reprise.Bind(r, withdraw, func(_ *reprise.EntityContext, a *account, cents int) (int, error) { return a.Cents - cents, nil })
	return r
}

var (
	fakeCharge   = reprisetest.Fake(charge, func(context.Context, order) (string, error) { return "fake", nil })
	fakeWithdraw = reprisetest.Fake(withdraw, func(_ *reprise.EntityContext, a *account, _ int) (int, error) { return -a.Cents, nil })
)

func fakeDeliver(version string) reprisetest.Option {
	return reprisetest.Fake(deliver.Version(version), func(*reprise.Orchestration, string) (string, error) { return "fake" + version, nil })
}

func checkPurchase(t testing.TB, n *reprisetest.Node, want string) {
	t.Helper()
	if got, err := client.Execute(t.Context(), n.Client(), purchase, order{"o", 100}, client.WithID("o")); got != want+"\n" || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestFakesShareARegistry(t *testing.T) {
	r := realShop()
	for name, c := range map[string]struct {
		opts []reprisetest.Option
		want string
	}{
		"none":            {nil, "real real real 99"},
		"activity":        {[]reprisetest.Option{fakeCharge}, "fake fake real 99"},
		"all versions":    {[]reprisetest.Option{fakeDeliver("")}, "real real fake 99"},
		"one version":     {[]reprisetest.Option{fakeDeliver("2.0")}, "real real fake2.0 99"},
		"another version": {[]reprisetest.Option{fakeDeliver("1")}, "real real real 99"},
		"the later one":   {[]reprisetest.Option{fakeDeliver("2"), fakeDeliver("")}, "real real fake 99"},
		"operation":       {[]reprisetest.Option{fakeWithdraw}, "real real real -100"},
		"three nodes":     {[]reprisetest.Option{fakeCharge, fakeDeliver(""), fakeWithdraw, reprisetest.Nodes(3)}, "fake fake fake -100"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := reprisetest.Start(t, r, c.opts...)
				checkPurchase(t, n, c.want)
				if got, want := n.Steps(), []string{"purchase", "charge", "charge", "deliver", "account@deposit", "account@withdraw"}; !slices.Equal(got, want) {
					t.Errorf("the steps are %q, want %q", got, want)
				}
				charged, sent, taken := reprisetest.Inputs(n, charge), reprisetest.Inputs(n, deliver), reprisetest.OperationInputs(n, withdraw)
				if !slices.Equal(charged, []order{{"o", 100}, {"fee", 1}}) || !slices.Equal(sent, []string{"o"}) || !slices.Equal(taken, []int{1}) {
					t.Errorf("the inputs are %v, %v and %v", charged, sent, taken)
				}
			})
		})
	}
}

func TestFakesKeepInterceptorsAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shout := func(p history.Payload, err error) (history.Payload, error) {
			return history.Payload(strings.Replace(string(p), "fake", "FAKE", 1)), err
		}
		r := realShop(reprise.WithActivityInterceptor(func(next reprise.ActivityHandler) reprise.ActivityHandler {
			return func(ctx context.Context, in history.Payload) (history.Payload, error) { return shout(next(ctx, in)) }
		}), reprise.WithOrchestratorInterceptor(func(next reprise.OrchestratorFunc) reprise.OrchestratorFunc {
			return func(c *reprise.OrchestrationCall, in history.Payload) (history.Payload, error) {
				if c.Name() == deliver.Name() {
					return shout(next(c, in))
				}
				return next(c, in)
			}
		}), reprise.WithEntityInterceptor(func(next reprise.OperationHandler) reprise.OperationHandler {
			return func(e *reprise.EntityContext, in history.Payload) (history.Payload, error) {
				out, err := next(e, in)
				return history.Payload(strings.Replace(string(out), "-100", "-7", 1)), err
			}
		}))
		n := reprisetest.Start(t, r, fakeDeliver(""), fakeWithdraw, reprisetest.Fake(charge, func(ctx context.Context, in order) (string, error) {
			if in.ID == "o" && reprise.Attempt(ctx).Number < 3 {
				return "", reprise.NewError("refused", "try again")
			}
			return "fake", nil
		}))
		checkPurchase(t, n, "FAKE FAKE FAKE -7")
		if got := reprisetest.Inputs(n, charge); len(got) != 4 {
			t.Errorf("charged %v, want three attempts and the fee", got)
		}
	})
}

func TestFakeOfAnUnboundName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, fulfil, fulfilOrder)
		n := reprisetest.Start(t, r, fakeCharge, reprisetest.Fake(deposit, func(*reprise.EntityContext, *account, int) (int, error) { return 0, nil }))
		if got, err := client.Execute(t.Context(), n.Client(), fulfil, order{"o", 1}); got != "fake" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		if len(r.Activities())+len(r.Entities()) > 0 {
			t.Errorf("the registry now binds %q and %q", r.Activities(), r.Entities())
		}
	})
}

func TestFakeOfTheDefaultVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := realShop()
		reprise.DefaultVersion(r, deliver.Version("2"))
		n := reprisetest.Start(t, r, fakeDeliver("2"))
		if got, err := client.Execute(t.Context(), n.Client(), deliver, "o"); got != "fake2" || err != nil || len(n.Steps()) != 1 {
			t.Errorf("%q, %v, with the steps %q", got, err, n.Steps())
		}
	})
}

func TestExploreRepeatsFakes(t *testing.T) {
	r, most := realShop(), 0
	t.Setenv("REPRISETEST_SEED", "1")
	reprisetest.Explore(t, func(t testing.TB) {
		n := reprisetest.Start(t, r, fakeCharge, fakeDeliver(""), fakeWithdraw)
		checkPurchase(t, n, "fake fake fake -100")
		most = max(most, len(reprisetest.Inputs(n, charge)))
	}, reprisetest.Runs(10))
	if most <= 2 {
		t.Errorf("no run has charged more than %d times", most)
	}
}

// fatal ends the goroutine of a call that must fail the test.
type fatal struct{ testing.TB }

func (fatal) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestNilFake(t *testing.T) {
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, `activity "charge": the function is nil`) {
			t.Errorf("the test has heard %q", text)
		}
	}()
	reprisetest.Start(fatal{t}, realShop(), reprisetest.Fake(charge, nil))
}

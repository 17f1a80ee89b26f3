//go:build long

package journeys

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/heavy"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

type none = reprise.None

var (
	transfer = reprise.NewOrchestrator[string, none]("bank.transfer")
	place    = reprise.NewOrchestrator[string, none]("order.place")
	fulfil   = reprise.NewOrchestrator[string, none]("order.fulfil")
	ship     = reprise.NewOrchestrator[string, none]("order.ship")
	listen   = reprise.NewOrchestrator[int, none]("order.track")
	batch    = reprise.NewOrchestrator[int, none]("catalog.import")

	// Three attempts fail within three seconds. The fourth comes after the test.
	charge  = reprise.NewActivity[string, none]("card.charge", reprise.Retry(10, 40*time.Millisecond, reprise.Backoff(60), reprise.MaxInterval(time.Hour)))
	reserve = reprise.NewActivity[string, none]("stock.reserve")
	pack    = reprise.NewActivity[string, none]("parcel.pack")
	label   = reprise.NewActivity[string, none]("parcel.label")
	invoice = reprise.NewActivity[string, none]("invoice.send")
	row     = reprise.NewActivity[int, none]("catalog.row")

	account  = reprise.NewEntity[int]("account")
	deposit  = reprise.NewOperation[int, none](account, "deposit")
	approved = reprise.NewEvent[none]("approved")
)

// swapped is an environment variable. If it is set, a node runs the bad release.
const swapped = "JOURNEYS_SWAPPED"

// badRow is the row of an import that fails.
const badRow = 31_415

func TestMain(m *testing.M) {
	testcluster.Main(map[string]func(){"node": func() { testcluster.RunNode(bind) }})
	if browserPath() == "" {
		os.Exit(m.Run()) // no test will start a node, so do not wait for other packages
	}
	os.Exit(heavy.Run(m))
}

func bind(r *reprise.Registry) {
	for _, a := range []reprise.Activity[string, none]{charge, reserve, pack, label, invoice} {
		reprise.Bind(r, a, func(ctx context.Context, _ string) (none, error) { return none{}, callOutside(ctx, a.Name()) })
	}
	reprise.Bind(r, row, func(_ context.Context, n int) (none, error) {
		if n == badRow {
			return none{}, reprise.NewError("refused", "the price is missing")
		}
		return none{}, nil
	})
	reprise.Bind(r, deposit, func(_ *reprise.EntityContext, cents *int, more int) (none, error) {
		*cents += more
		return none{}, nil
	})
	first, second := reserve, pack
	if os.Getenv(swapped) != "" {
		first, second = second, first
	}
	reprise.Bind(r, place, func(o *reprise.Orchestration, item string) (none, error) {
		if err := inTurn(o, item, first, second); err != nil {
			return none{}, err
		}
		return approved.Await(o)
	})
	reprise.Bind(r, ship, func(o *reprise.Orchestration, item string) (none, error) { return none{}, inTurn(o, item, pack, label) })
	reprise.Bind(r, transfer, runTransfer)
	reprise.Bind(r, fulfil, runFulfil)
	reprise.Bind(r, listen, runListen)
	reprise.Bind(r, batch, runBatch)
	bindQuotes(r)
	bindChat(r)
	bindCheckout(r)
	bindTour(r)
}

func inTurn(o *reprise.Orchestration, input string, steps ...reprise.Activity[string, none]) error {
	for _, step := range steps {
		if _, err := step.Call(o, input); err != nil {
			return err
		}
	}
	return nil
}

func runTransfer(o *reprise.Orchestration, to string) (none, error) {
	return none{}, reprise.Critical(o, reprise.Lock(account.Key(to)), func(s *reprise.Section) error {
		if err := inTurn(o, to, invoice, charge); err != nil {
			return err
		}
		_, err := reprise.Do(s, account.Key(to), deposit, 4200)
		return err
	})
}

func runFulfil(o *reprise.Orchestration, item string) (none, error) {
	if err := inTurn(o, item, reserve, invoice); err != nil {
		return none{}, err
	}
	return ship.Call(o, item, reprise.ChildID(o.InstanceID()+"-parcel"))
}

func runListen(o *reprise.Orchestration, events int) (_ none, err error) {
	for i := 0; i < events && err == nil; i++ {
		_, err = approved.Await(o)
	}
	return none{}, err
}

// runBatch imports all rows, also after one has failed.
func runBatch(o *reprise.Orchestration, rows int) (_ none, failed error) {
	for from := 0; from < rows; from += 1000 {
		var some []reprise.Future[none]
		for n := from; n < min(from+1000, rows); n++ {
			some = append(some, row.Start(o, n))
		}
		for _, one := range some {
			if _, err := one.Await(o); err != nil {
				failed = err
			}
		}
	}
	return none{}, failed
}

// callOutside tells the [ledger] that an activity runs.
func callOutside(ctx context.Context, activity string) error {
	answer, err := http.Post(testcluster.Self().Extra, "text/plain", strings.NewReader(fmt.Sprint(activity, " ", reprise.Attempt(ctx).Instance)))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return reprise.NewError("refused", "the service answered "+answer.Status)
	}
	return nil
}

// ledger is the world outside the cluster. It is safe for concurrent use.
type ledger struct {
	mu     sync.Mutex
	broken []string      // activities that fail
	delay  time.Duration // of each answer, so that screenshots have something to draw
	runs   []string      // "activity instance"
}

func (l *ledger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	run, err := io.ReadAll(r.Body)
	activity, _, _ := strings.Cut(string(run), " ")
	l.mu.Lock()
	l.runs = append(l.runs, string(run))
	broken, delay := slices.Contains(l.broken, activity), l.delay
	l.mu.Unlock()
	time.Sleep(delay)
	if err != nil || broken {
		w.WriteHeader(http.StatusBadGateway)
	}
}

// breakOnly lets these activities fail from now on. It returns the runs since its last call.
func (l *ledger) breakOnly(activities ...string) (runs []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	runs, l.runs, l.broken = l.runs, nil, activities
	return runs
}

// shop is three node processes with the code above.
type shop struct {
	*testcluster.Cluster
	t       *testing.T
	client  *client.Client
	outside ledger
}

func openShop(t *testing.T) *shop {
	findBrowser(t)
	s := &shop{t: t}
	world := httptest.NewServer(&s.outside)
	t.Cleanup(world.Close)
	var err error
	s.Cluster, err = testcluster.Start(t.Context(), testcluster.Config{Dir: t.ArtifactDir(), Nodes: 3, Role: "node", Extra: world.URL, Console: true})
	must(t, err)
	t.Cleanup(s.Close)
	must(t, s.Ready(t.Context()))
	s.client, err = client.Dial(s.APIAddrs(), client.WithPatience(patience))
	must(t, err)
	t.Cleanup(func() { must(t, s.client.Close()) })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *shop) url(view string) string { return s.Nodes[0].ConsoleURL() + view }

// begin starts an instance, and waits until its status has a text.
func begin[In any](s *shop, d reprise.Orchestrator[In, none], id string, input In, until string) {
	s.t.Helper()
	_, err := client.Run(s.t.Context(), s.client, d, input, client.WithID(history.InstanceID(id)))
	must(s.t, err)
	eventually(s.t, id+" has "+until, func() (bool, any) {
		in, err := s.client.Status(s.t.Context(), history.InstanceID(id))
		state := fmt.Sprint(in.Status, in.Waiting, err)
		return strings.Contains(state, until), state
	})
}

func (s *shop) approve(id string) {
	must(s.t, client.Raise(s.t.Context(), s.client, history.InstanceID(id), approved, none{}))
}

// restartAll starts all nodes again, with the bad release or with the good one.
func (s *shop) restartAll(bad string) {
	s.t.Setenv(swapped, bad)
	for _, n := range s.Nodes {
		must(s.t, n.Kill())
	}
	for _, n := range s.Nodes {
		must(s.t, n.Start(s.t.Context()))
	}
	must(s.t, s.Ready(s.t.Context()))
}

// shipBadRelease parks 20 orders.
func (s *shop) shipBadRelease() {
	for i := range 20 {
		begin(s, place, fmt.Sprint("order-", 100+i), fmt.Sprint("lamp ", i), "approved")
	}
	s.restartAll("yes")
	for i := range 20 {
		s.approve(fmt.Sprint("order-", 100+i))
	}
}

// patience limits each wait. It is no promise about speed.
const patience = 2 * time.Minute

// eventually waits for a condition in another process.
func eventually(t *testing.T, what string, look func() (ok bool, saw any)) {
	t.Helper()
	for tick, deadline := time.Tick(25*time.Millisecond), time.Now().Add(patience); ; <-tick {
		if ok, saw := look(); ok {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s; saw: %v", what, saw)
		}
	}
}

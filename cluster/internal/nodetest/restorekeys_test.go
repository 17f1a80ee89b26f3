//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition"
)

// remittance pays one invoice for a run of the orchestrator payables.
type remittance struct {
	Run, Invoice string
	Due          time.Time
	Made         int64
	Reference    string
	Key          string // in place of that of the attempt
	Unanswered   int    // how many attempts lose their answer
}

var (
	payables  = reprise.NewOrchestrator[string, reprise.None]("payables")
	remitting = reprise.NewOrchestrator[remittance, reprise.None]("remitting")
	remit     = reprise.NewActivity[remittance, reprise.None]("remit")
	invoiced  = reprise.NewEvent[string]("invoiced")
)

// keyedBank ignores a request with a key that it knows.
type keyedBank struct {
	mu   sync.Mutex
	keys map[string]bool
	paid map[string][]string // the invoices of each run
}

func (b *keyedBank) remit(ctx context.Context, r remittance) (none reprise.None, _ error) {
	attempt := reprise.Attempt(ctx)
	if r.Key == "" {
		r.Key = attempt.Key
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.keys == nil {
		b.keys, b.paid = map[string]bool{}, map[string][]string{}
	}
	if !b.keys[r.Key] {
		b.keys[r.Key], b.paid[r.Run] = true, append(b.paid[r.Run], r.Invoice)
	}
	if attempt.Number <= r.Unanswered {
		return none, errors.New("the connection broke")
	}
	return none, nil
}

func (b *keyedBank) of(run string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(b.paid[run])), " ")
}

func problemOf[T any](_ T, err error) error { return err }

var onceMore = reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Second, c.Attempt < 2 })

// waysToPay are what a run of payables does for an invoice.
var waysToPay = map[string]func(*reprise.Orchestration, remittance) error{
	"activity": func(o *reprise.Orchestration, r remittance) error { return problemOf(remit.Call(o, r)) },
	"local": func(o *reprise.Orchestration, r remittance) error {
		return problemOf(remit.Call(o, r, reprise.Local()))
	},
	"retried": func(o *reprise.Orchestration, r remittance) error {
		r.Unanswered = 1
		return problemOf(remit.Call(o, r, onceMore))
	},
	"local-retried": func(o *reprise.Orchestration, r remittance) error {
		r.Unanswered = 1
		return problemOf(remit.Call(o, r, onceMore, reprise.Local()))
	},
	"dated": func(o *reprise.Orchestration, r remittance) error {
		r.Due, r.Made = o.Now().Add(time.Hour), o.Now().UnixMilli()
		return problemOf(remit.Call(o, r))
	},
	"expiring": func(o *reprise.Orchestration, r remittance) error {
		r.Reference, r.Made = o.Now().String(), o.Now().Add(time.Hour).Unix()
		return problemOf(remit.Call(o, r))
	},
	"in-seconds": func(o *reprise.Orchestration, r remittance) error {
		r.Reference = o.Now().Format(time.RFC3339) + o.Now().Add(90*time.Minute).Format(time.DateTime)
		r.Due, r.Made = o.Now().Truncate(time.Hour), o.Now().Add(30*time.Second).Unix()
		return problemOf(remit.Call(o, r))
	},
	"referenced": func(o *reprise.Orchestration, r remittance) error {
		r.Reference = o.NewID()
		reservation := remittance{Run: "reserved", Invoice: r.Invoice, Reference: r.Reference}
		return errors.Join(problemOf(remit.Call(o, reservation, reprise.Local())), problemOf(remit.Call(o, r)))
	},
	"dated-child": func(o *reprise.Orchestration, r remittance) error {
		r.Due, r.Reference = o.Now(), o.NewID()
		return problemOf(remitting.Call(o, r))
	},
	"child": func(o *reprise.Orchestration, r remittance) error { return problemOf(remitting.Call(o, r)) },
	"detached": func(o *reprise.Orchestration, r remittance) error {
		return problemOf(remitting.StartDetached(o, r))
	},
	"named-child": func(o *reprise.Orchestration, r remittance) error {
		for n := 0; ; n++ { // an invoice that comes again needs another ID
			_, err := remitting.Call(o, r, reprise.ChildID(history.InstanceID(fmt.Sprint(r.Run, "-", r.Invoice, "-", n))))
			if !errors.Is(err, reprise.ErrInstanceExists) {
				return err
			}
		}
	},
	"request": func(o *reprise.Orchestration, r remittance) error {
		r.Key, _ = internalapi.NewKey(o, []byte(r.Invoice)) // as package durablehttp does
		return problemOf(remit.Call(o, r))
	},
}

func (b *keyedBank) bind(r *reprise.Registry, _ string) {
	reprise.Bind(r, remit, b.remit)
	reprise.Bind(r, remitting, func(o *reprise.Orchestration, in remittance) (reprise.None, error) {
		in.Reference += fmt.Sprint(o.NewID(), o.Rand().Int())
		return remit.Call(o, in)
	})
	reprise.Bind(r, payables, func(o *reprise.Orchestration, way string) (none reprise.None, _ error) {
		for {
			invoice, err := invoiced.Await(o)
			switch {
			case err != nil || invoice == "end":
				return none, err
			case invoice == "next":
				return none, payables.ContinueAsNew(o, way)
			}
			if err := waysToPay[way](o, remittance{Run: string(o.InstanceID()), Invoice: invoice}); err != nil {
				return none, err
			}
		}
	})
}

// nonceCodec gives a value other bytes each time.
type nonceCodec struct{}

func (nonceCodec) Encode(v any) ([]byte, error) { return json.Marshal([]any{rand.Text(), v}) }

func (nonceCodec) Decode(data []byte, v any) error {
	return json.Unmarshal(data, &[]any{new(string), v})
}

// payer drives runs of payables.
type payer struct {
	*testCluster
	codec reprise.Codec
}

func (p payer) encode(text string) history.Payload {
	data, err := p.codec.Encode(text)
	if err != nil {
		p.t.Fatal(err)
	}
	return data
}

func (p payer) begin(n *testNode, id, way string) {
	p.t.Helper()
	_, err := n.StartInstance(p.within(time.Minute), api.StartRequest{
		Instance: entityRef(history.InstanceID(id)), Execution: history.ExecutionID(rand.Text()), Name: payables.Name(), Input: p.encode(way),
		Identity: requestNow(rand.Text()), Reuse: api.DefaultReuse(), RandomID: id == "random",
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p payer) send(n *testNode, id string, invoices ...string) {
	p.t.Helper()
	for _, invoice := range invoices {
		req := api.RaiseRequest{Instance: entityRef(history.InstanceID(id)), Name: invoiced.Name(), Data: p.encode(invoice), Identity: requestNow(rand.Text())}
		if err := n.Raise(p.within(time.Minute), req); err != nil {
			p.t.Fatal(err)
		}
	}
}

// finish lets a run pay invoices, and waits for its end.
func (p payer) finish(n *testNode, id string, invoices ...string) {
	p.t.Helper()
	p.send(n, id, append(invoices, "end")...)
	if in, err := n.Wait(p.within(time.Minute), api.WaitRequest{Instance: entityRef(history.InstanceID(id)), Ended: true}); err != nil || in.Status != history.Completed {
		p.t.Fatalf("%s is %v: %v, %v", id, in.Status, in.Failure, err)
	}
}

func (p payer) purge(n *testNode, id string) {
	p.t.Helper()
	if _, err := n.Purge(p.within(time.Minute), api.PurgeRequest{Instance: entityRef(history.InstanceID(id)), Identity: requestNow(rand.Text())}, true); err != nil {
		p.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

// The restored cluster gets the invoices in another order, and one more.
func TestRestoredStepsHaveTheirOldKeys(t *testing.T) {
	one, other := envelope.NewKey(), envelope.NewKey()
	before, errBefore := encryption.FromText("encrypt " + one + "\ndecrypt " + other)
	rotated, errRotated := encryption.FromText("decrypt " + one + "\nencrypt " + other)
	if err := errors.Join(errBefore, errRotated); err != nil {
		t.Fatal(err)
	}
	for name, codecs := range map[string][2]reprise.Codec{"JSON": {reprise.JSON, reprise.JSON}, "encrypted": {before, rotated}, "nonce": {nonceCodec{}, nonceCodec{}}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var bank keyedBank
				w.bind, w.options = bank.bind, []reprise.RegistryOption{reprise.WithCodec(codecs[0])}
				p, n := payer{w, codecs[0]}, w.start("a", 3)
				w.start("b", 3)
				w.start("c", 3)
				w.ready()
				ways := slices.Sorted(maps.Keys(waysToPay))
				for _, way := range ways {
					p.begin(n, "open-"+way, way)
					p.send(n, "open-"+way, "1")
				}
				time.Sleep(time.Minute)
				backup, _, _ := w.backUp(n)
				for _, way := range ways {
					p.finish(n, "open-"+way, "2", "3", "1", "next", "3")
					p.begin(n, "late-"+way, way)
					p.finish(n, "late-"+way, "2", "3", "2")
				}
				time.Sleep(time.Minute)
				for _, name := range []string{"a", "b", "c"} {
					w.crash(name)
				}
				time.Sleep(time.Hour)

				p.codec, w.options = codecs[1], []reprise.RegistryOption{reprise.WithCodec(codecs[1])}
				n = w.restore("x", backup)
				for _, way := range ways {
					p.finish(n, "open-"+way, "4", "1", "3", "2", "next", "5", "3")
					p.begin(n, "late-"+way, way)
					p.finish(n, "late-"+way, "3", "4", "2", "2", "2")
				}
				time.Sleep(time.Minute)
				for _, way := range ways {
					for id, want := range map[string]string{"open-" + way: "1 1 2 3 3 4 5", "late-" + way: "2 2 2 3 4"} {
						if got := bank.of(id); got != want {
							t.Errorf("%s has paid the invoices %s, want %s", id, got, want)
						}
					}
				}
			})
		})
	}
}

// Each run pays the same invoice. None may have the key of another, whatever has become of that.
func TestRunsWithOneIDShareNoKeys(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var bank keyedBank
		w.bind = bank.bind
		p, n := payer{w, reprise.JSON}, w.start("a", 1)
		w.ready()
		ways, runs := slices.Sorted(maps.Keys(waysToPay)), 0
		each := func(what string, prepare func(id string)) {
			runs++
			for _, way := range ways {
				prepare(way)
				p.finish(n, way, "1")
				time.Sleep(time.Second)
				if got := strings.Count(bank.of(way), "1"); got != runs {
					t.Fatalf("%s: %s has paid %d times, want %d", what, way, got, runs)
				}
			}
		}
		begin := func(id string) { p.begin(n, id, id) }
		each("the first start", begin)
		each("a replacement", begin)
		each("continue as new", func(id string) { begin(id); p.send(n, id, "next") })
		each("a restart", func(id string) {
			ref := entityRef(history.InstanceID(id))
			if _, err := n.Restart(w.within(time.Minute), cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: history.ExecutionID(rand.Text()), Identity: requestNow(rand.Text())}); err != nil {
				t.Fatal(err)
			}
		})
		each("a purge", func(id string) { p.purge(n, id); begin(id) })
		for _, way := range ways {
			p.purge(n, way)
		}
		backup, _, _ := w.backUp(n)
		w.crash("a")
		time.Sleep(time.Hour)
		n = w.restore("x", backup)
		each("a purge before a backup", begin)
		w.crash("x")
		time.Sleep(time.Hour)
		n = w.start("other", 1)
		w.ready()
		each("another cluster", begin)
	})
}

func TestPurgeRemembersOnlyChosenIDs(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var bank keyedBank
		w.bind = bank.bind
		p, n := payer{w, reprise.JSON}, w.start("a", 1)
		w.ready()
		for _, id := range []string{"random", "chosen"} {
			p.begin(n, id, "child")
			p.finish(n, id, "1", "2")
			p.purge(n, id)
		}
		_, _, tables := w.backUp(n)
		rows := 0
		for table, n := range tables {
			if table.String() == "generations" {
				rows = n
			}
		}
		if rows != 1 || tables[partition.TableInstances] != 0 {
			t.Errorf("%d generations and %d instances are left, want only the generation of the chosen ID", rows, tables[partition.TableInstances])
		}
	})
}

// Only an execution that begins at format level 8 derives its keys.
func TestOpenRunsKeepTheKeysOfTheirPlaces(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var bank keyedBank
		w.bind, w.configure = bank.bind, func(c *cluster.Config) { c.FormatLevel = layout.OldestLevel }
		p, n := payer{w, reprise.JSON}, w.start("a", 1)
		w.ready()
		derived := func() (n int) {
			time.Sleep(time.Minute)
			bank.mu.Lock()
			defer bank.mu.Unlock()
			for key := range bank.keys {
				if !history.ParseStepKey(strings.TrimPrefix(key, "default/run/")).IsZero() {
					n++
				}
			}
			return n
		}
		p.begin(n, "run", "activity")
		p.send(n, "run", "1")
		time.Sleep(time.Minute)
		w.crash("a")
		w.configure = nil
		n = w.start("a", 1)
		w.ready()
		if level, err := n.UpgradeCluster(w.within(time.Minute)); err != nil || level != layout.FormatLevel {
			t.Fatalf("level %d, %v", level, err)
		}
		if p.send(n, "run", "1"); derived() != 0 {
			t.Error("an open run has changed its keys")
		}
		if p.finish(n, "run", "next", "1"); derived() != 1 || bank.of("run") != "1 1 1" {
			t.Errorf("the next execution has paid %q, with %d new keys", bank.of("run"), derived())
		}
	})
}

// The task under which a call waits for a repair has the name of the activity, and no input. It is no call of its own.
func TestWaitForRepairTakesNoKeyFromLaterCalls(t *testing.T) {
	collect := reprise.NewActivity[reprise.None, reprise.None]("collect")
	bubble(t, func(t *testing.T, w *testCluster) {
		var bank keyedBank
		var isBack atomic.Bool
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, collect, func(ctx context.Context, none reprise.None) (reprise.None, error) {
				if !isBack.Load() {
					return none, reprise.RetryAfter(errors.New("503"), time.Millisecond)
				}
				return bank.remit(ctx, remittance{Run: "fees", Invoice: "fee"})
			})
			reprise.Bind(r, payables, func(o *reprise.Orchestration, _ string) (none reprise.None, _ error) {
				return none, errors.Join(problemOf(invoiced.Await(o)),
					problemOf(collect.Call(o, none, reprise.Local())), problemOf(collect.Call(o, none, reprise.Local())))
			})
		}
		p, n := payer{w, reprise.JSON}, w.start("a", 1)
		w.ready()
		p.begin(n, "fees", "")
		time.Sleep(time.Minute) // simulated; the run reaches its wait
		backup, _, _ := w.backUp(n)
		p.send(n, "fees", "1")
		time.Sleep(time.Minute) // simulated; the step waits for a repair
		isBack.Store(true)
		waiting := api.PendingActivity{Instance: entityRef("fees"), TaskID: *w.status(n, entityRef("fees")).Causes[0].Task}
		if err := n.RetryNow(p.within(time.Minute), api.RetryNowRequest{Activity: waiting, Identity: requestNow("retry")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // simulated; the repaired steps run
		before := bank.of("fees")
		w.crash("a")
		time.Sleep(time.Hour) // simulated; the old cluster is gone

		p.finish(w.restore("x", backup), "fees")
		if after := bank.of("fees"); before != "fee fee" || after != before {
			t.Errorf("it has collected %q before the restore, and %q after it", before, after)
		}
	})
}

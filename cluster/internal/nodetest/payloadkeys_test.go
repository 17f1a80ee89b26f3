//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
)

var (
	vaultOrder  = reprise.NewOrchestrator[string, string]("vault.order")
	vaultCharge = reprise.NewActivity[string, string]("vault.charge", reprise.AtMostOnce())
	vaultBook   = reprise.NewEntity[[]string]("vault")
	vaultNote   = reprise.NewOperation[string, int](vaultBook, "note")
	errVault    = reprise.NewError("vault.shut", "the vault is shut")
)

// vaultWait is how long an operation waits for a node that can run it.
const vaultWait = 2 * time.Minute

// vault is a cluster whose nodes have different key files. Only node c runs the activity, once an order has slept.
type vault struct {
	*testCluster
	attempts ledger
	sleep    time.Duration
}

func newVault(w *testCluster, a, b, c reprise.Codec) *vault {
	v := &vault{testCluster: w, sleep: time.Second}
	w.bind = v.bindVault
	w.configure = func(c *cluster.Config) { c.Program, c.OperationWait = "the same", vaultWait } // a new key file is no new program
	for i, codec := range []reprise.Codec{a, b, c} {
		v.startWith(string(rune('a'+i)), codec)
	}
	w.ready()
	w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
	return v
}

func (v *vault) bindVault(r *reprise.Registry, node string) {
	reprise.Bind(r, vaultNote, func(_ *reprise.EntityContext, notes *[]string, note string) (int, error) {
		*notes = append(*notes, note)
		return len(*notes), nil
	})
	reprise.Bind(r, vaultOrder, func(o *reprise.Orchestration, card string) (string, error) {
		if err := o.Sleep(v.sleep); err != nil {
			return "", err
		}
		_, err := vaultCharge.Call(o, card)
		return fmt.Sprint(err, ", ", errors.Is(err, errVault)), nil
	})
	if node == "c" {
		reprise.Bind(r, vaultCharge, func(ctx context.Context, card string) (string, error) {
			v.attempts.write("%s %d", card, reprise.Attempt(ctx).Number)
			return "", fmt.Errorf("charge %s: %w", card, errVault)
		})
	}
}

func (v *vault) startWith(node string, codec reprise.Codec) {
	v.options = []reprise.RegistryOption{reprise.WithCodec(codec)}
	v.start(node, 3)
}

// deploy restarts nodes with a codec, one after the other.
func (v *vault) deploy(codec reprise.Codec, nodes ...string) {
	for _, node := range nodes {
		v.crash(node)
		v.startWith(node, codec)
		v.ready()
	}
}

func (v *vault) seal(codec reprise.Codec, value any) history.Payload {
	p, err := reprise.EncodePayload(codec, "", value)
	if err != nil {
		v.t.Fatal(err)
	}
	return p
}

func (v *vault) order(ledBy string, codec reprise.Codec) api.InstanceRef {
	req := startOf(vaultOrder.Name(), v.idLedBy(ledBy, "order"), nil)
	req.Input = v.seal(codec, "visa")
	return v.launch(v.nodes["a"], req)
}

// waitsForKey checks that an instance still waits after a long time, and that "why" names the key.
func (v *vault) waitsForKey(ref api.InstanceRef, codec reprise.Codec) {
	v.t.Helper()
	time.Sleep(8 * time.Second) // of the bubble's time; until the work has been tried
	a, err := v.nodes["b"].Why(v.within(time.Minute), ref)
	if id := envelope.KeyID(v.seal(codec, 0)); err != nil || !strings.Contains(a.String(), id) || !strings.Contains(fmt.Sprint(a.Advice), "Add the key") {
		v.t.Fatalf("why %s: %v, %v, %v", ref.ID, a, a.Advice, err)
	}
	ctx, id := v.within(time.Minute), envelope.KeyID(v.seal(codec, 0))
	o, err := v.nodes["b"].Overview(ctx, ref.Hub)
	if err != nil || slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return t.Code != "no-key" || t.Subject != id || !t.NeedsPerson }) {
		v.t.Errorf("the troubles are %+v, %v", o.Troubles, err)
	}
	if ref.ID.IsEntity() {
		d, err := v.nodes["b"].DescribeEntity(ctx, ref)
		if err != nil || len(d.Causes) != 1 || d.Causes[0].Code != "no-key" || d.Causes[0].Subject != id || !d.Causes[0].NeedsPerson {
			v.t.Errorf("the causes are %#v, %v", d.Causes, err)
		}
	}
}

// ends checks that the activity has run once, and that the code has got its error.
func (v *vault) ends(ref api.InstanceRef, codec reprise.Codec) {
	v.t.Helper()
	in := v.end("b", ref)
	got, err := reprise.DecodePayload[string](codec, "output", in.Output)
	if got != "charge visa: the vault is shut, true" || err != nil || !slices.Equal(v.attempts.read(), []string{"visa 1"}) {
		v.t.Errorf("%v: %q, %v, %+v after attempts %q", in.Status, got, err, in.Failure, v.attempts.read())
	}
}

// keyFiles returns a codec with the old key, and one that has moved to the next.
func keyFiles(t *testing.T) (old, next reprise.Codec) {
	key := envelope.NewKey()
	old, errOld := encryption.FromText("encrypt " + key)
	next, errNext := encryption.FromText("decrypt " + key + "\nencrypt " + envelope.NewKey())
	if err := errors.Join(errOld, errNext); err != nil {
		t.Fatal(err)
	}
	return old, next
}

func TestOrchestrationWaitsForItsKey(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		old, next := keyFiles(t)
		v := newVault(w, old, reprise.JSON, old)
		ref := v.order("a", next)
		v.waitsForKey(ref, next)
		if o, err := v.nodes["a"].Overview(v.within(time.Minute), ref.Hub); err != nil || len(o.Troubles) != 1 || !strings.Contains(o.Troubles[0].Title, "payload key") {
			t.Errorf("the troubles are %+v, %v", o.Troubles, err)
		}
		v.deploy(next, "c") // one node is enough
		v.ends(ref, next)
	})
}

// The node that has the activity lacks the key. The activity has no retry policy, and runs at most once.
func TestActivityWaitsForItsKey(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		old, next := keyFiles(t)
		v := newVault(w, next, next, old)
		ref := v.order("a", old)
		v.waitsForKey(ref, next)
		v.deploy(next, "a", "c")
		v.ends(ref, next)
	})
}

func TestEntityWaitsForItsKey(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		old, next := keyFiles(t)
		v := newVault(w, reprise.JSON, reprise.JSON, reprise.JSON)
		ref := entityRef(vaultBook.Key("1").ID())
		for i, codec := range []reprise.Codec{reprise.JSON, next, old} {
			req := api.SignalRequest{Entity: ref, Operation: "note", Input: v.seal(codec, fmt.Sprint(i)), Identity: requestNow(i)}
			if err := v.nodes["a"].Signal(v.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
		}
		v.waitsForKey(ref, next)
		v.deploy(old, "a", "b")
		v.deploy(next, "c")
		v.settled(v.nodes["a"], ref.ID, func(e api.Entity) bool {
			notes, err := reprise.DecodePayload[[]string](next, "state", e.State)
			return err == nil && e.State.Encrypted() && slices.Equal(notes, []string{"0", "1", "2"})
		})
	})
}

// A signal that was sent with the key of another cluster does not block its entity for ever.
func TestSignalWithAForeignKey(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		foreign, _ := keyFiles(t)
		v := newVault(w, reprise.JSON, reprise.JSON, reprise.JSON)
		ref := entityRef(vaultBook.Key("1").ID())
		for i, codec := range []reprise.Codec{foreign, reprise.JSON} {
			req := api.SignalRequest{Entity: ref, Operation: "note", Input: v.seal(codec, fmt.Sprint(i)), Identity: requestNow(i)}
			if err := v.nodes["a"].Signal(v.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(vaultWait) // until the first operation has failed
		v.settled(v.nodes["a"], ref.ID, func(e api.Entity) bool { return string(e.State) == `["1"]` })
		if d, err := v.nodes["a"].DescribeEntity(v.within(time.Minute), ref); err != nil || d.FailedCount != 1 {
			t.Errorf("got %+v, %v; want one failed signal", d, err)
		}
	})
}

// An order begins without encryption, and is replayed with two keys in turn.
func TestEncryptionBeginsWhileOrdersRun(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		old, next := keyFiles(t)
		v := newVault(w, reprise.JSON, reprise.JSON, reprise.JSON)
		v.sleep = 20 * time.Second
		ref := v.order("a", reprise.JSON)
		v.deploy(old, "a", "b", "c")
		v.deploy(next, "a", "b", "c")
		v.ends(ref, next)
	})
}

// An event from a console that has the key must not end an orchestration on a worker.
func TestWorkerGetsNoEncryptedValue(t *testing.T) {
	withWorker(t, func(t *testing.T, w *testCluster, p *puppet) {
		codec, _ := keyFiles(t)
		sealed := (&vault{testCluster: w}).seal(codec, "yes")
		ref := w.submit(startOf("script", "a", 0))
		p.decide(p.next(), taskAction(1, "step", ""))
		step := p.next()
		err := w.nodes["n1"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: ref, Name: "approved", Data: sealed, Identity: requestNow("raise")})
		if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "without the payload key") {
			t.Errorf("raise: %v", err)
		}
		p.finish(step, "1")
		p.decide(p.next(), endAction(history.Completed, "done"))
		w.endsAs(ref, history.Completed, "done")

		start := startOf("script", "b", nil)
		start.Input = sealed
		if in := w.endsAs(w.submit(start), history.Failed, ""); !strings.Contains(in.Failure.Message, "is encrypted, and workers have no key") {
			t.Errorf("it has failed with %+v", in.Failure)
		}
	})
}

func TestDeclaredScheduleWithAnotherKey(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.log = w
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Schedule(r, "daily", vaultOrder, "visa", reprise.Every(24*time.Hour))
		}
		codec, _ := keyFiles(t)
		for _, c := range []reprise.Codec{reprise.JSON, codec} {
			w.options = []reprise.RegistryOption{reprise.WithCodec(c)}
			w.start("a", 1)
			w.ready()
			time.Sleep(time.Minute) // of the bubble's time: the node declares it in the background
			v, err := w.nodes["a"].Schedule(t.Context(), "default", "daily")
			if err != nil || v.Spec.Target.Input.Encrypted() != (c != reprise.JSON) {
				t.Errorf("the input is %q: %v", v.Spec.Target.Input, err)
			}
			w.crash("a")
		}
		if log := w.logged(); !strings.Contains(log, "changed a schedule") || strings.Contains(log, "visa") {
			t.Errorf("the log:\n%s", log)
		}
	})
}

// cutOffCodec does not reach its key service.
type cutOffCodec struct{ reprise.Codec }

func (cutOffCodec) Decode([]byte, any) error { return reprise.Transient(errVault) }

func TestActivityLeavesTheNodeThatCannotReadItsInput(t *testing.T) {
	old, next := keyFiles(t)
	for _, unable := range []reprise.Codec{old, cutOffCodec{next}} {
		bubble(t, func(t *testing.T, w *testCluster) {
			v := &vault{testCluster: w}
			w.bind = func(r *reprise.Registry, _ string) { v.bindVault(r, "c") }
			v.startWith("a", unable)
			v.startWith("b", next)
			v.startWith("c", next)
			w.ready()
			w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
			v.ends(v.order("a", next), next)
		})
	}
}

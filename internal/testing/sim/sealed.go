//go:build long

package sim

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// sealing is a codec that encrypts with a random nonce, and takes another key every few seconds. Its payloads are
// JSON strings, so that the clients can send them like all others.
type sealing struct{}

func (sealing) cipher(key byte) cipher.AEAD {
	block, _ := aes.NewCipher(slices.Repeat([]byte{key}, 16)) // the size is right
	aead, _ := cipher.NewGCMWithRandomNonce(block)            // it is AES
	return aead
}

func (s sealing) Encode(v any) ([]byte, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	key := byte(time.Now().Unix() / 3)
	return json.Marshal(s.cipher(key).Seal([]byte{key}, nil, plain, nil))
}

func (s sealing) Decode(data []byte, v any) error {
	var sealed []byte
	if err := json.Unmarshal(data, &sealed); err != nil {
		return err
	}
	plain, err := s.cipher(sealed[0]).Open(nil, nil, sealed[1:], nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(plain, v)
}

// sealedStep is a step of an order that uses the codec [sealing].
type sealedStep struct {
	// Order is the order or fork that takes the step. Empty: the instance of the activity.
	Order history.InstanceID
	Place int
	Kind  int
	// Repairs is how many the order needs until the step succeeds.
	Repairs int
}

// Kinds of steps. The first three end in an activity.
const (
	asActivity = iota
	asRetried  // by the code; its first try fails
	asChild
	asSignal
	asCall
	sealedKinds
)

// Each order begins with an activity that fails until its last repair, so that all other steps are lost in each
// rewind. It ends with one that only runs when all have succeeded.
const (
	firstPlace = -1
	lastPlace  = -2
)

var (
	sealedOrder = reprise.NewOrchestrator[[]sealedStep, int]("sim.sealed")
	sealedChild = reprise.NewOrchestrator[sealedStep, int]("sim.sealed.child")
	sealedWork  = reprise.NewActivity[sealedStep, int]("sim.sealed.work")
	sealedTally = reprise.NewEntity[int]("sim.sealed.tally")
	sealedAdd   = reprise.NewOperation[int, int](sealedTally, "add")
)

const sealedRepairs = 2

func runSealed(o *reprise.Orchestration, steps []sealedStep) (int, error) {
	_, failed := sealedWork.Call(o, sealedStep{Place: firstPlace, Repairs: sealedRepairs})
	tally := sealedTally.Key(string(o.InstanceID()))
	twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 50 * time.Millisecond, c.Attempt < 2 })
	results := make(map[int]reprise.Future[int])
	for _, s := range steps {
		var err error
		switch s.Order = o.InstanceID(); s.Kind {
		case asActivity:
			results[s.Place] = sealedWork.Start(o, s)
		case asRetried:
			results[s.Place] = sealedWork.Start(o, s, twice)
		case asChild:
			results[s.Place] = sealedChild.Start(o, s)
		case asSignal:
			err = sealedAdd.Signal(o, tally, 1)
		case asCall:
			_, err = sealedAdd.Call(o, tally, 1)
		}
		failed = errors.Join(failed, err)
	}
	for _, s := range steps {
		if f, ok := results[s.Place]; ok {
			place, err := f.Await(o)
			if failed = errors.Join(failed, err); err == nil && place != s.Place {
				return 0, fmt.Errorf("step %d got the result of step %d", s.Place, place)
			}
		}
	}
	if failed != nil {
		return 0, failed
	}
	operations, err := sealedAdd.Call(o, tally, 0)
	if err == nil {
		_, err = sealedWork.Call(o, sealedStep{Place: lastPlace})
	}
	return operations, err
}

// vault knows what the activities of sealed orders did. It is outside the cluster.
type vault struct {
	mu      sync.Mutex // guards all below
	repairs map[history.InstanceID]int
	steps   map[history.InstanceID]map[int]*sealedTries // by order and place
	orders  []sealedRun
}

// sealedTries are the attempts of one step.
type sealedTries struct {
	keys    []string      // all different ones
	success reprise.Fence // the highest; zero: none
	// settled is set when the success is recorded. No later attempt may succeed.
	settled, repeated bool
}

// sealedRun is an order or a fork whose start was acknowledged.
type sealedRun struct {
	ref   api.InstanceRef
	steps []sealedStep
}

func (v *vault) registry(node peer.NodeID) *reprise.Registry {
	r := newRegistry(node, reprise.WithLogger(quiet), reprise.WithCodec(sealing{}))
	reprise.Bind(r, sealedOrder, runSealed)
	reprise.Bind(r, sealedChild, func(o *reprise.Orchestration, s sealedStep) (int, error) { return sealedWork.Call(o, s) })
	reprise.Bind(r, sealedWork, v.work)
	reprise.Bind(r, sealedAdd, func(_ *reprise.EntityContext, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
	return r
}

func (v *vault) work(ctx context.Context, s sealedStep) (int, error) {
	pause(ctx, 10*time.Millisecond)
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	a := reprise.Attempt(ctx)
	if s.Order == "" {
		s.Order = a.Instance
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.steps[s.Order] == nil {
		v.steps[s.Order] = make(map[int]*sealedTries)
	}
	t, tried := v.steps[s.Order][s.Place]
	if !tried {
		t = &sealedTries{}
		v.steps[s.Order][s.Place] = t
	}
	if !slices.Contains(t.keys, a.Key) {
		t.keys = append(t.keys, a.Key)
	}
	if v.repairs[s.Order] < s.Repairs || s.Kind == asRetried && !tried {
		return 0, reprise.NewError("refused", fmt.Sprintf("step %d is broken", s.Place))
	}
	if a.Fence.Compare(t.success) > 0 {
		t.success, t.repeated = a.Fence, t.settled
	}
	return s.Place, nil
}

// repair is called when an order has failed. It has awaited all steps, so those that are never broken have their
// success recorded.
func (v *vault) repair(r sealedRun) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range r.steps {
		if t := v.steps[r.ref.ID][s.Place]; t != nil && s.Repairs == 0 {
			t.settled = true
		}
	}
	v.repairs[r.ref.ID]++
}

// problems returns what is wrong with the attempts of an order that has completed. places must have succeeded.
func (v *vault) problems(order history.InstanceID, places []int) (wrong []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.steps[order]) > len(places) {
		wrong = append(wrong, fmt.Sprintf("%d steps ran, want %d", len(v.steps[order]), len(places)))
	}
	for _, place := range places {
		switch t := v.steps[order][place]; {
		case t == nil || t.success == (reprise.Fence{}):
			wrong = append(wrong, fmt.Sprintf("step %d has never succeeded", place))
		case t.repeated:
			wrong = append(wrong, fmt.Sprintf("step %d had succeeded, and ran again after a rewind; its keys: %q", place, t.keys))
		case len(t.keys) > 1:
			wrong = append(wrong, fmt.Sprintf("step %d has changed its key: %q", place, t.keys))
		}
	}
	return wrong
}

// seal starts a sealed order, and rewinds it as often as it fails. Sometimes it does the same with a fork that
// begins at the first activity.
func (c *client) seal() {
	var r sealedRun
	for place := range 2 + c.rng.IntN(5) {
		r.steps = append(r.steps, sealedStep{Place: place, Kind: c.rng.IntN(sealedKinds), Repairs: max(c.rng.IntN(6)-3, 0)})
	}
	input, err := sealing{}.Encode(r.steps)
	if err != nil {
		panic(err)
	}
	var ok bool
	if r.ref, ok = c.startBanking("sealed-", sealedOrder.Name(), json.RawMessage(input)); !ok {
		return
	}
	if c.takeOver(r) && c.rng.IntN(3) == 0 {
		if r.ref, err = c.forkAt(r.ref, firstPlace); err == nil {
			c.takeOver(r)
		}
	}
}

// takeOver notes an order for checkSealed, and reports whether it could bring it to its end.
func (c *client) takeOver(r sealedRun) bool {
	v := &c.workshop.vault
	v.mu.Lock()
	v.orders = append(v.orders, r)
	v.mu.Unlock()
	_, err := c.rewindSealed(r) // checkSealed goes on if the cluster does not answer
	return err == nil
}

// rewindSealed repairs and rewinds an order until it completes, or a repair has not helped.
func (c *client) rewindSealed(r sealedRun) (got api.Instance, err error) {
	for rewinds := 0; ; rewinds++ {
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Wait(ctx, api.WaitRequest{Instance: r.ref, Ended: true, Payloads: true})
			return err
		})
		if err != nil || got.Status != history.Failed || rewinds > sealedRepairs {
			return got, err
		}
		c.workshop.vault.repair(r)
		rewind := api.RewindRequest{Instance: r.ref, Reason: "it is repaired", Guard: runAgain(sealedWork.Name(), sealedChild.Name()), Identity: c.identity()}
		if err, _ := c.ask(&rewind.Identity, func(ctx context.Context, node caller) error { return node.Rewind(ctx, rewind) }); err != nil {
			return got, err
		}
		c.rewound.Add(1)
	}
}

// allowRepeats lets a fork run the later steps of its original again.
var allowRepeats = history.Undone("").AllowRepeats()

// forkAt starts a fork that waits for the activity at a place.
func (c *client) forkAt(of api.InstanceRef, place int) (api.InstanceRef, error) {
	events, err := c.history(of, "")
	if err != nil {
		return of, err
	}
	req := cluster.AnewRequest{Instance: of, Undone: allowRepeats, Execution: c.newExecution(), Identity: c.identity()}
	req.As = history.InstanceID(fmt.Sprintf("%s-fork%d", of.ID, place))
	req.Event = 1 + int64(slices.IndexFunc(events, func(e history.Event) bool {
		var s sealedStep
		b, ok := e.Body.(*history.TaskScheduled)
		return ok && sealing{}.Decode(b.Input, &s) == nil && s.Place == place
	}))
	err, _ = c.ask(&req.Identity, func(ctx context.Context, node caller) error {
		_, err := node.Fork(ctx, req)
		return err
	})
	return api.InstanceRef{Hub: of.Hub, ID: req.As}, err
}

// checkSealed checks that each sealed order completes, that no step happened again after its success, and that
// each has one key (G4). Then it forks the order at its last step. That replays all rewinds with another key of the
// codec, and must run nothing but that step.
func (l *workload) checkSealed() {
	c, v := l.client(0, 16), &l.workshop.vault
	c.patience = healTime // a run waits for the grace of an attempt that was lost
	for _, r := range v.orders {
		if l.enough() {
			return
		}
		places, operations := []int{firstPlace, lastPlace}, 0
		for _, s := range r.steps {
			if s.Kind < asSignal {
				places = append(places, s.Place)
			} else {
				operations++
			}
		}
		if !l.checkSealedEnd(c, r, places, operations) {
			continue
		}
		var err error
		if r.ref, err = c.forkAt(r.ref, lastPlace); err != nil {
			l.complain("G1: start of %s: %v", r.ref.ID, err)
			continue
		}
		l.checkSealedEnd(c, r, []int{lastPlace}, operations)
	}
}

// checkSealedEnd checks one order or fork, and reports whether it has completed.
func (l *workload) checkSealedEnd(c *client, r sealedRun, places []int, operations int) bool {
	got, err := c.rewindSealed(r)
	if err != nil || got.Status != history.Completed {
		l.complain("G1: %s, which was repaired and rewound, is %v; %v, failure %+v; %s", r.ref.ID, got.Status, err, got.Failure, c.whyOpen(r.ref))
		return false
	}
	if n, err := reprise.DecodePayload[int](sealing{}, "output", got.Output); err != nil || n != operations {
		l.complain("G4: the entity of %s has run %d operations, want %d; %v", r.ref.ID, n, operations, err)
	}
	for _, problem := range l.workshop.vault.problems(r.ref.ID, places) {
		l.complain("G4: %s: %s", r.ref.ID, problem)
	}
	return true
}

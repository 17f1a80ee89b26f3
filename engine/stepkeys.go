package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// A new step gets the first key for its name and input that no step of the execution has had; see [history.StepKey].
// A replay derives nothing. It only reads which keys are taken, so no key is given twice, whatever the code computes by
// then. A rewind lists the keys that the history loses. So a step that is redone on purpose gets the next key, and one
// that the rewind has kept gets its old one from the leader.

// Keys gives steps their idempotency keys, children their instance IDs, and the code the seed of its own IDs.
type Keys struct {
	x        *Execution
	steps    stepKeys
	children childIDs
}

// Keys returns the part of the execution that derives its keys and IDs.
func (h *Handle) Keys() *Keys { return &h.x.keys }

// stepKeys derives the keys of an execution.
type stepKeys struct {
	// seed is zero if the steps have the keys of their places. ids is the seed of the IDs, and zero until the execution
	// has recorded that it takes the seeds.
	seed, ids history.Seed
	// salt is the execution that began with a fork, or with a rewind that could not list its keys.
	salt history.ExecutionID
	// taken has the keys of the decisions, oldest first. index has them, too, if there are many, and those from rewinds.
	taken []takenKey
	index map[history.StepKey]struct{}
	// counts says how many keys of an input are known to be taken. It has only inputs that have repeated.
	counts map[[sha256.Size]byte]uint32
	// forkedAt is the first decision of the last fork. Steps before it have had their keys in another instance.
	forkedAt int32
	// kept is the decision from before a rewind that the next one repeats, or nil.
	kept *keptDecision
	origins
	// inherited has the [inheritedIDs] of the run. knowsInherited is set once they are read.
	inherited      map[string]string
	knowsInherited bool
	// requests are the keys of [Keys.NewKey].
	requests *stepKeys
}

type takenKey struct {
	id  int32 // of the step's first decision
	key history.StepKey
}

// fewKeys is the number of keys up to which a search is cheaper than an index.
const fewKeys = 32

// KeyInputs are [Inputs] whose payloads may differ for equal values.
type KeyInputs interface {
	// ForKey returns bytes that are the same for equal values, in all processes. It also returns a secret of the codec, or
	// nil. Without it, those who have the cluster's data could confirm a guess at the value.
	ForKey(history.Payload) (plain, secret []byte)
}

// DerivesKeys reports whether the next step may get a new key from its input. Then it needs [KeptSteps.CompareInput], unless
// equal values have equal bytes.
func (ks *Keys) DerivesKeys() bool {
	return !ks.steps.ids.IsZero() && (!ks.x.replay.active || ks.x.replaysFullTurn())
}

// HasSeed reports whether the execution has begun at a format level that derives keys.
func (ks *Keys) HasSeed() bool { return !ks.steps.ids.IsZero() }

// IDSeed returns what the code's new IDs and random numbers follow from.
func (ks *Keys) IDSeed() [sha256.Size]byte {
	if !ks.steps.ids.IsZero() && !ks.x.isFork() {
		return sha256.Sum256(ks.steps.ids[:])
	}
	return sha256.Sum256([]byte(ks.x.self.Execution))
}

func (x *Execution) isFork() bool { return x.self.Execution != x.started.ExecutionID }

// noteSeeds reads the events of an episode before its code runs.
func (ks *Keys) noteSeeds(arrived []history.Event) {
	k := &ks.steps
	for _, e := range arrived {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			if ks.x.started == nil {
				k.seed = e.Seed()
			}
		case *history.ExecutionRewound:
			note := ks.x.noteOf(e)
			if b.Fork != "" || note.MoreLostKeys {
				k.salt = b.Execution
			}
			for lost := note.LostKeys; len(lost) >= len(history.StepKey{}); lost = lost[len(history.StepKey{}):] {
				k.indexed()[history.StepKey(lost)] = struct{}{}
			}
		}
	}
}

// forkKeys is called where a fork begins. What is open there runs again, with a key of the fork.
func (ks *Keys) forkKeys() {
	ks.steps.forkedAt = ks.x.nextID
	for _, p := range ks.x.pending {
		if step := p.purpose.does; step != nil && p.kind == activityPromise && len(step.tries) > 0 {
			step.key = stepKey{ks.x.self.Instance, history.TaskKey(ks.x.self.Execution, step.tries[0])}
		}
	}
	if task := ks.x.notes.local; task != nil {
		task.call.hasKey = false
	}
}

// recordSeed is called for the record of the rules.
func (ks *Keys) recordSeed(e *history.Event) {
	switch r, k := &ks.x.replay, &ks.steps; {
	case r.active:
		k.ids = r.recorded[r.cursor].Seed()
	case r.redone != nil:
		if i := slices.IndexFunc(r.redone, func(e history.Event) bool { return e.ID == 0 }); i >= 0 {
			k.ids = r.redone[i].Seed()
		}
	case !k.seed.IsZero():
		k.ids = k.seed.ForIDs()
	}
	if !ks.steps.ids.IsZero() && !ks.x.replay.active {
		e.Extra = append(slices.Clip(e.Extra), ks.steps.ids.Extra()...)
	}
}

// keyDecision is called for each decision. It gives an activity its key, and returns [history.Note].Key.
func (ks *Keys) keyDecision(e *history.Event) (noted string) {
	k := &ks.steps
	kept := k.kept
	k.kept = nil
	switch b := e.Body.(type) {
	case *history.PatchApplied:
		if history.EditionOf(b) > 0 {
			ks.recordSeed(e)
		} else if _, pauses := history.BeginsLocal(b); pauses && ks.x.notes.local != nil {
			ks.keyLocalPause()
		}
	case *history.LocalTaskRun:
		ks.keyLocalRun()
	case *history.SubOrchestrationInstanceCreated:
		k.tieFresh(history.KeyOfChild(b.Instance))
	case *history.TaskScheduled:
		first := e.ID - b.SinceFirst
		switch {
		case ks.x.replay.active:
			b.Key = ks.x.replay.recorded[ks.x.replay.cursor].Body.(*history.TaskScheduled).Key
		case !b.Key.IsZero(): // the code has chosen it
		case b.SinceFirst > 0:
			b.Key = k.of(first)
		case kept == nil && b.Retry.AwaitsRepair(): // it only waits, and must not count as a call without an input
			b.Key = ks.newKey(history.KindTimerCreated, b.Name, nil, nil)
		case kept == nil:
			b.Key = ks.newKey(b.Kind(), b.Name, b.Input, ks.inputsOf(b))
		}
		if b.SinceFirst == 0 {
			k.take(first, b.Key)
			k.tieFresh(b.Key)
		}
		return ks.keyStep(e.ID, b, kept)
	}
	return ""
}

// inputsOf returns what [KeptSteps.CompareInput] has said for a decision, or nil.
func (ks *Keys) inputsOf(decision history.Body) Inputs {
	if ks.x.kept.decisions.next == decision {
		return ks.x.kept.decisions.inputs
	}
	return nil
}

// keyLocal gives a local activity its key before its first attempt runs, unless a rewind has kept one.
func (ks *Keys) keyLocal(task *LocalTask) {
	if task.Attempt == 1 && task.call.found == nil && !task.call.hasKey {
		ks.giveKey(task, ks.newKey(history.KindTaskScheduled, task.Name, task.Input, task.Compare))
	}
}

func (ks *Keys) giveKey(task *LocalTask, key history.StepKey) {
	if !key.IsZero() && !task.call.hasKey {
		task.Key, task.call.hasKey = key.String(), true
		ks.steps.take(task.ID, key)
		ks.steps.tieFresh(key)
	}
}

// keyLocalPause records the key in the pause before an attempt, which may act and leave no other trace.
func (ks *Keys) keyLocalPause() {
	task := ks.x.notes.local
	if ks.x.replay.active && !ks.steps.ids.IsZero() {
		if note := ks.x.noteAt(ks.x.replay.cursor).Begins; note != nil {
			ks.giveKey(task, history.ParseStepKey(note.Key))
		}
	} else if ks.x.inputs.recall.begins != nil && task.call.hasKey {
		ks.x.inputs.recall.begins.Key = task.Key
	}
}

// keyLocalRun is called for the decision that records an attempt.
func (ks *Keys) keyLocalRun() {
	task, step := ks.x.notes.local, ks.x.current.purpose.does
	key, settled := task.Key, task.call.settled != nil
	if ks.x.replay.active && (step != nil || !ks.steps.ids.IsZero()) {
		if note := ks.x.noteAt(ks.x.replay.cursor).Local; note != nil {
			key, settled = cmp.Or(note.Key, task.call.name), note.Settled
		}
	}
	ks.giveKey(task, history.ParseStepKey(key))
	if settled {
		key = history.KeyThatMayHaveActed(key)
	}
	if step != nil {
		step.key = stepKey{ks.x.self.Instance, key}
	}
}

// nameChild gives a child its ID in an execution that has a seed.
func (ks *Keys) nameChild(child *history.SubOrchestrationInstanceCreated) {
	var key history.StepKey
	if r := &ks.x.replay; !r.active {
		key = ks.newKey(child.Kind(), child.Name, child.Input, ks.inputsOf(child))
	} else if r.cursor < len(r.recorded) {
		recorded, _ := history.IntentOf(r.recorded[r.cursor].Body)
		key = history.KeyOfChild(recorded.Target)
	}
	ks.steps.take(ks.x.nextID, key)
	if child.Instance, child.Generated = key.Child(), true; key.IsZero() { // the code differs from the history
		child.Instance = history.ChildInstance(ks.x.self.Execution, ks.x.nextID)
	}
}

// NewKey returns a key for a request that has its key in its input, or false if the execution has no seed. It records the
// key. Code that runs again after a rewind gets the same keys again, so that the rewind recognizes the request,
// unless that is redone.
func (ks *Keys) NewKey(request history.Payload, inputs Inputs) (key history.StepKey, ok bool) {
	ks.x.handle.checkUse("start something")
	switch {
	case ks.steps.ids.IsZero() || ks.x.unwinding:
	case ks.x.replay.active:
		key = ks.replayRequestKey()
	default:
		var salt history.ExecutionID
		if ks.x.isFork() {
			salt = ks.x.self.Execution
		}
		requests, digest := ks.steps.ofRequests(), ks.digest(salt, history.KindPatchApplied, "", request, inputs)
		for key = requests.firstFree(digest); ks.steps.has(key); key = requests.firstFree(digest) {
			requests.indexed()[key] = struct{}{} // a rewind has listed it, because its request is redone
		}
		ks.recordRequestKey(key)
	}
	return key, !key.IsZero()
}

// RepeatKey records a key of [Keys.NewKey] once more, before a further attempt of its request.
func (ks *Keys) RepeatKey(key history.StepKey) {
	if ks.x.replay.active {
		ks.replayRequestKey()
	} else if !ks.x.unwinding {
		ks.recordRequestKey(key)
	}
}

// replayRequestKey returns the key of [Keys.NewKey] if that is the next recorded decision. A replay also calls it before
// each step, because a later release may send a key of its own.
func (ks *Keys) replayRequestKey() (key history.StepKey) {
	if r := &ks.x.replay; r.active && r.cursor < len(r.recorded) && !ks.x.unwinding {
		if p, ok := r.recorded[r.cursor].Body.(*history.PatchApplied); ok && strings.HasPrefix(p.Patch, patches.RequestKey) {
			key = history.ParseStepKey(p.Patch[len(patches.RequestKey):])
			ks.recordRequestKey(key)
		}
	}
	return key
}

func (ks *Keys) recordRequestKey(key history.StepKey) {
	ks.steps.ofRequests().take(ks.x.handle.decide(&history.PatchApplied{Patch: patches.RequestKey + key.String()}), key)
}

func (k *stepKeys) ofRequests() *stepKeys {
	if k.requests == nil {
		k.requests = new(stepKeys)
	}
	return k.requests
}

// newKey returns the key for a new step, or the zero value if the execution has no seed. inputs may be nil.
func (ks *Keys) newKey(kind history.Kind, name string, input history.Payload, inputs Inputs) history.StepKey {
	k := &ks.steps
	if k.ids.IsZero() {
		return history.StepKey{}
	}
	salt := k.salt
	if cmp.Or(ks.children.rewound, ks.x.started.ExecutionID) != ks.x.identity.Execution {
		salt = ks.x.identity.Execution // the event of the rewind has not arrived yet, and with it the keys that are taken
	}
	return k.firstFree(ks.digest(salt, kind, name, input, inputs))
}

// digest returns what all equal steps of the execution share.
func (ks *Keys) digest(salt history.ExecutionID, kind history.Kind, name string, input history.Payload, inputs Inputs) (sum [sha256.Size]byte) {
	var secret []byte
	if inputs, ok := inputs.(KeyInputs); ok {
		input, secret = inputs.ForKey(input)
	}
	var room [256]byte
	head := append(append(room[:0], ks.steps.seed[:]...), byte(kind))
	for _, part := range [...]string{string(secret), string(salt), name} {
		head = append(binary.AppendUvarint(head, uint64(len(part))), part...)
	}
	hash := sha256.New()
	hash.Write(head)
	hash.Write(ks.steps.forKey(input, ks.x.now, ks.inherited(inputs)))
	hash.Sum(sum[:0])
	return sum
}

func (ks *Keys) inherited(inputs Inputs) map[string]string {
	if k := &ks.steps; !k.knowsInherited {
		if input := (askedStep{inputs: inputs}).plain(ks.x.started.Input); !input.Encrypted() {
			k.inherited, k.knowsInherited = inheritedIDs(input), true
		}
	}
	return ks.steps.inherited
}

// firstFree returns the first key of a digest that is not taken.
func (k *stepKeys) firstFree(digest [sha256.Size]byte) history.StepKey {
	var text [sha256.Size + 4]byte
	copy(text[:], digest[:])
	for count := k.counts[digest]; ; count++ {
		binary.BigEndian.PutUint32(text[sha256.Size:], count)
		sum := sha256.Sum256(text[:])
		if key := history.StepKey(sum[:]); !k.has(key) {
			if count > 1 {
				if k.counts == nil {
					k.counts = make(map[[sha256.Size]byte]uint32)
				}
				k.counts[digest] = count
			}
			return key
		}
	}
}

func (k *stepKeys) has(key history.StepKey) bool {
	if k.index == nil {
		return slices.ContainsFunc(k.taken, func(t takenKey) bool { return t.key == key })
	}
	_, ok := k.index[key]
	return ok
}

// take notes the key of a step. It ignores the zero value.
func (k *stepKeys) take(id int32, key history.StepKey) {
	if key.IsZero() {
		return
	}
	if k.taken == nil {
		k.taken = make([]takenKey, 0, 4)
	}
	at, _ := k.search(id + 1) // the end, unless a local activity gets the key of a rewind for a further attempt
	if k.taken = slices.Insert(k.taken, at, takenKey{id, key}); k.index != nil || len(k.taken) > fewKeys {
		k.indexed()[key] = struct{}{}
	}
}

func (k *stepKeys) indexed() map[history.StepKey]struct{} {
	if k.index == nil {
		k.index = make(map[history.StepKey]struct{})
		for _, t := range k.taken {
			k.index[t.key] = struct{}{}
		}
	}
	return k.index
}

// of returns the key for a further try of the step that began with a decision. With the zero value, the leader knows it.
func (k *stepKeys) of(first int32) history.StepKey {
	if at, ok := k.search(first); ok && first >= k.forkedAt {
		return k.taken[at].key
	}
	return history.StepKey{}
}

func (k *stepKeys) search(id int32) (int, bool) {
	return slices.BinarySearchFunc(k.taken, id, func(t takenKey, id int32) int { return cmp.Compare(t.id, id) })
}

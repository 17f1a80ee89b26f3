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
	// requests are the keys of [Handle.NewKey].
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

// DerivesKeys reports whether the next step may get a new key from its input. Then it needs [Handle.CompareInput], unless
// equal values have equal bytes.
func (h *Handle) DerivesKeys() bool {
	return !h.x.keys.ids.IsZero() && (!h.x.replay.active || h.x.replaysFullTurn())
}

// IDSeed returns what the code's new IDs and random numbers follow from.
func (h *Handle) IDSeed() [sha256.Size]byte {
	if x := h.x; !x.keys.ids.IsZero() && !x.isFork() {
		return sha256.Sum256(x.keys.ids[:])
	}
	return sha256.Sum256([]byte(h.x.self.Execution))
}

func (x *Execution) isFork() bool { return x.self.Execution != x.started.ExecutionID }

// noteSeeds reads the events of an episode before its code runs.
func (x *Execution) noteSeeds(arrived []history.Event) {
	k := &x.keys
	for _, e := range arrived {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			if x.started == nil {
				k.seed = e.Seed()
			}
		case *history.ExecutionRewound:
			note := x.noteOf(e)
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
func (x *Execution) forkKeys() {
	x.keys.forkedAt = x.nextID
	for _, p := range x.pending {
		if step := p.purpose.does; step != nil && p.kind == activityPromise && len(step.tries) > 0 {
			step.key = stepKey{x.self.Instance, history.TaskKey(x.self.Execution, step.tries[0])}
		}
	}
	if task := x.notes.local; task != nil {
		task.call.hasKey = false
	}
}

// recordSeed is called for the record of the rules.
func (x *Execution) recordSeed(e *history.Event) {
	switch r, k := &x.replay, &x.keys; {
	case r.active:
		k.ids = r.recorded[r.cursor].Seed()
	case r.redone != nil:
		if i := slices.IndexFunc(r.redone, func(e history.Event) bool { return e.ID == 0 }); i >= 0 {
			k.ids = r.redone[i].Seed()
		}
	case !k.seed.IsZero():
		k.ids = k.seed.ForIDs()
	}
	if !x.keys.ids.IsZero() && !x.replay.active {
		e.Extra = append(slices.Clip(e.Extra), x.keys.ids.Extra()...)
	}
}

// keyDecision is called for each decision. It gives an activity its key, and returns [history.Note].Key.
func (x *Execution) keyDecision(e *history.Event) (noted string) {
	k := &x.keys
	kept := k.kept
	k.kept = nil
	switch b := e.Body.(type) {
	case *history.PatchApplied:
		if history.EditionOf(b) > 0 {
			x.recordSeed(e)
		} else if _, pauses := history.BeginsLocal(b); pauses && x.notes.local != nil {
			x.keyLocalPause()
		}
	case *history.LocalTaskRun:
		x.keyLocalRun()
	case *history.SubOrchestrationInstanceCreated:
		k.tieFresh(history.KeyOfChild(b.Instance))
	case *history.TaskScheduled:
		first := e.ID - b.SinceFirst
		switch {
		case x.replay.active:
			b.Key = x.replay.recorded[x.replay.cursor].Body.(*history.TaskScheduled).Key
		case b.SinceFirst > 0:
			b.Key = k.of(first)
		case kept == nil && b.Retry.AwaitsRepair(): // it only waits, and must not count as a call without an input
			b.Key = x.newKey(history.KindTimerCreated, b.Name, nil, nil)
		case kept == nil:
			b.Key = x.newKey(b.Kind(), b.Name, b.Input, x.inputsOf(b))
		}
		if b.SinceFirst == 0 {
			k.take(first, b.Key)
			k.tieFresh(b.Key)
		}
		return x.keyStep(e.ID, b, kept)
	}
	return ""
}

// inputsOf returns what [Handle.CompareInput] has said for a decision, or nil.
func (x *Execution) inputsOf(decision history.Body) Inputs {
	if x.kept.next == decision {
		return x.kept.inputs
	}
	return nil
}

// keyLocal gives a local activity its key before its first attempt runs, unless a rewind has kept one.
func (x *Execution) keyLocal(task *LocalTask) {
	if task.Attempt == 1 && task.call.found == nil && !task.call.hasKey {
		x.giveKey(task, x.newKey(history.KindTaskScheduled, task.Name, task.Input, task.Compare))
	}
}

func (x *Execution) giveKey(task *LocalTask, key history.StepKey) {
	if !key.IsZero() && !task.call.hasKey {
		task.Key, task.call.hasKey = key.String(), true
		x.keys.take(task.ID, key)
		x.keys.tieFresh(key)
	}
}

// keyLocalPause records the key in the pause before an attempt, which may act and leave no other trace.
func (x *Execution) keyLocalPause() {
	task := x.notes.local
	if x.replay.active && !x.keys.ids.IsZero() {
		if note := x.noteAt(x.replay.cursor).Begins; note != nil {
			x.giveKey(task, history.ParseStepKey(note.Key))
		}
	} else if x.recall.begins != nil && task.call.hasKey {
		x.recall.begins.Key = task.Key
	}
}

// keyLocalRun is called for the decision that records an attempt.
func (x *Execution) keyLocalRun() {
	task, step := x.notes.local, x.current.purpose.does
	key := task.Key
	if x.replay.active && (step != nil || !x.keys.ids.IsZero()) {
		if note := x.noteAt(x.replay.cursor).Local; note != nil {
			key = cmp.Or(note.Key, task.call.name)
		}
	}
	x.giveKey(task, history.ParseStepKey(key))
	if step != nil {
		step.key = stepKey{x.self.Instance, key}
	}
}

// nameChild gives a child its ID in an execution that has a seed.
func (x *Execution) nameChild(child *history.SubOrchestrationInstanceCreated) {
	var key history.StepKey
	if r := &x.replay; !r.active {
		key = x.newKey(child.Kind(), child.Name, child.Input, x.inputsOf(child))
	} else if r.cursor < len(r.recorded) {
		recorded, _ := history.IntentOf(r.recorded[r.cursor].Body)
		key = history.KeyOfChild(recorded.Target)
	}
	x.keys.take(x.nextID, key)
	if child.Instance, child.Generated = key.Child(), true; key.IsZero() { // the code differs from the history
		child.Instance = history.ChildInstance(x.self.Execution, x.nextID)
	}
}

// NewKey returns a key for a request that has its key in its input, or false if the execution has no seed. It records the
// key. Code that runs again after a rewind gets the same keys again, so that the rewind recognizes the request.
func (h *Handle) NewKey(request history.Payload, inputs Inputs) (key history.StepKey, ok bool) {
	h.checkUse("start something")
	x := h.x
	switch {
	case x.keys.ids.IsZero() || x.unwinding:
	case x.replay.active:
		key = h.replayRequestKey()
	default:
		var salt history.ExecutionID
		if x.isFork() {
			salt = x.self.Execution
		}
		key = x.keys.ofRequests().firstFree(x.digest(salt, history.KindPatchApplied, "", request, inputs))
		h.recordRequestKey(key)
	}
	return key, !key.IsZero()
}

// replayRequestKey returns the key of [Handle.NewKey] if that is the next recorded decision. A replay also calls it before
// each step, because a later release may send a key of its own.
func (h *Handle) replayRequestKey() (key history.StepKey) {
	if r := &h.x.replay; r.active && r.cursor < len(r.recorded) && !h.x.unwinding {
		if p, ok := r.recorded[r.cursor].Body.(*history.PatchApplied); ok && strings.HasPrefix(p.Patch, patches.RequestKey) {
			key = history.ParseStepKey(p.Patch[len(patches.RequestKey):])
			h.recordRequestKey(key)
		}
	}
	return key
}

func (h *Handle) recordRequestKey(key history.StepKey) {
	h.x.keys.ofRequests().take(h.decide(&history.PatchApplied{Patch: patches.RequestKey + key.String()}), key)
}

func (k *stepKeys) ofRequests() *stepKeys {
	if k.requests == nil {
		k.requests = new(stepKeys)
	}
	return k.requests
}

// newKey returns the key for a new step, or the zero value if the execution has no seed. inputs may be nil.
func (x *Execution) newKey(kind history.Kind, name string, input history.Payload, inputs Inputs) history.StepKey {
	k := &x.keys
	if k.ids.IsZero() {
		return history.StepKey{}
	}
	salt := k.salt
	if cmp.Or(x.childIDs.rewound, x.started.ExecutionID) != x.identity.Execution {
		salt = x.identity.Execution // the event of the rewind has not arrived yet, and with it the keys that are taken
	}
	return k.firstFree(x.digest(salt, kind, name, input, inputs))
}

// digest returns what all equal steps of the execution share.
func (x *Execution) digest(salt history.ExecutionID, kind history.Kind, name string, input history.Payload, inputs Inputs) (sum [sha256.Size]byte) {
	var secret []byte
	if inputs, ok := inputs.(KeyInputs); ok {
		input, secret = inputs.ForKey(input)
	}
	var room [256]byte
	head := append(append(room[:0], x.keys.seed[:]...), byte(kind))
	for _, part := range [...]string{string(secret), string(salt), name} {
		head = append(binary.AppendUvarint(head, uint64(len(part))), part...)
	}
	hash := sha256.New()
	hash.Write(head)
	hash.Write(x.keys.forKey(input, x.now, x.inherited(inputs)))
	hash.Sum(sum[:0])
	return sum
}

func (x *Execution) inherited(inputs Inputs) map[string]string {
	if k := &x.keys; !k.knowsInherited {
		if input := (askedStep{inputs: inputs}).plain(x.started.Input); !input.Encrypted() {
			k.inherited, k.knowsInherited = inheritedIDs(input), true
		}
	}
	return x.keys.inherited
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

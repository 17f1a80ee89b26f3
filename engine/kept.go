package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// Inputs compares encoded inputs of one type by their values.
type Inputs interface {
	// Type names the type. The result must be comparable.
	Type() any
	// Hash returns a number that equal values share. It is never stored. ok is false if the payload is no value of
	// the type. err says that the payload cannot be read at all, so that nobody knows what it is.
	Hash(history.Payload) (hash uint64, ok bool, err error)
	// Equal reports whether two payloads with the same hash have the same value. An error says that one of them
	// cannot be read now.
	Equal(a, b history.Payload) (bool, error)
}

// sameBytes is the [Inputs] that needs no codec.
type sameBytes struct{}

func (sameBytes) Type() any                                    { return sameBytes{} }
func (sameBytes) Hash(p history.Payload) (uint64, bool, error) { return xxhash.Sum64(p), true, nil }
func (sameBytes) Equal(a, b history.Payload) (bool, error)     { return bytes.Equal(a, b), nil }

// KeptSteps recognizes the steps that the code repeats after a rewind, so that they get their old outcomes and keys.
type KeptSteps struct {
	x         *Execution
	decisions keptDecisions
}

// KeptSteps returns the part of the execution that has its steps from before a rewind.
func (h *Handle) KeptSteps() *KeptSteps { return &h.x.kept }

// keptDecisions finds the decisions from before a rewind that the code makes again. The result goes to the leader
// with the episode. It is not recorded, and replay does not need it.
type keptDecisions struct {
	groups map[history.Intent]*keptGroup // by [history.Intent.Group]
	// inputs compares the input of the decision next.
	next   history.Body
	inputs Inputs
	// repeats are those of this episode.
	repeats []history.Repeat
	times   clockTimes
	// keyShift is by how much the key of a local activity is below its ID; see [KeptSteps.shiftKeys].
	keyShift int32
	// hasItems is set if items of streams are among them. again is set while the code has got nothing new; see streams.go.
	hasItems, again bool
	returnedUntil   int // the position of the last event of [history.Note].Returned
}

// keptGroup has the kept decisions that may be the same as a new one, oldest first.
type keptGroup struct {
	all    []*keptDecision
	byType map[any]*keptIndex
	acted  *keptGroup // nil until it is needed
}

// keptIndex has the decisions of a group by the hashes of their inputs, so that each is decoded once.
type keptIndex struct {
	byHash     map[uint64][]*keptDecision
	unreadable []*keptDecision // only those that have had their effect
}

type keptDecision struct {
	history.KeptDecision
	repeated bool
	// otherTime is set if the code has asked for it with a later time in its input.
	otherTime bool
	problem   error // why its input is unreadable
}

// SetKept tells the execution the decisions that a rewind has kept, and that the recorded episodes have not
// repeated. Later episodes say which of them they repeat; see [history.Episode].Repeats.
func (x *Execution) SetKept(all []history.KeptDecision) {
	x.kept.decisions.groups = make(map[history.Intent]*keptGroup)
	byID := func(a, b history.KeptDecision) int { return cmp.Compare(a.ID, b.ID) }
	for _, d := range slices.SortedStableFunc(slices.Values(all), byID) {
		key := d.Intent.Group()
		x.kept.decisions.hasItems = x.kept.decisions.hasItems || key.Kind == 0
		if x.kept.decisions.groups[key] == nil {
			x.kept.decisions.groups[key] = &keptGroup{byType: make(map[any]*keptIndex)}
		}
		x.kept.decisions.groups[key].all = append(x.kept.decisions.groups[key].all, &keptDecision{KeptDecision: d})
	}
}

// MayRepeat reports whether the next decision may be one from before a rewind.
func (kp *KeptSteps) MayRepeat() bool {
	if kp.x.replay.active {
		return kp.x.replaysFullTurn()
	}
	return len(kp.decisions.groups) > 0 && !kp.x.unwinding
}

// CompareInput says how to compare the input of the decision that the code is about to make. Without it, only equal
// bytes are the same input.
func (kp *KeptSteps) CompareInput(decision history.Body, inputs Inputs) {
	kp.decisions.next, kp.decisions.inputs = decision, inputs
}

// noteRepeat notes and returns the kept decision that a new one repeats, if there is one.
func (kp *KeptSteps) noteRepeat(body history.Body) *keptDecision {
	intent, ok := history.IntentOf(body)
	if task, is := body.(*history.TaskScheduled); !ok || is && task.SinceFirst > 0 {
		return nil // a further try belongs to the first one
	}
	d := kp.findKept(body, func(target history.InstanceID) bool { return target == intent.Target })
	if d != nil {
		d.repeated, kp.x.keys.steps.kept = true, d
		kp.decisions.repeats = append(kp.decisions.repeats, history.Repeat{ID: kp.x.nextID, Ref: d.Ref})
	}
	return d
}

// findKept returns the kept decision that is the same as a new one, or nil. fits says which targets count. If nobody
// can tell, the step might happen twice. Then findKept stops the execution, and does not return.
func (kp *KeptSteps) findKept(body history.Body, fits func(target history.InstanceID) bool) *keptDecision {
	intent, _ := history.IntentOf(body)
	return kp.findSame(body, kp.x.nextID, intent, history.PayloadOf(body), kp.x.keys.inputsOf(body), fits)
}

// findSame is findKept for any intent and input. inputs may be nil, and so is the body of an item of a stream.
func (kp *KeptSteps) findSame(body history.Body, id int32, intent history.Intent, input history.Payload, inputs Inputs, fits func(history.InstanceID) bool) *keptDecision {
	group := kp.decisions.groups[intent.Group()]
	if group == nil {
		return nil
	}
	same, unreadable := group.find(sameBytes{}, input, id, fits)
	if same == nil && inputs != nil {
		same, unreadable = group.find(inputs, input, id, fits)
	}
	if same == nil && unreadable == nil {
		if same, unreadable = group.mayHaveActed().find(undated{kp.decisions.times, inputs}, input, id, fits); same != nil {
			same.otherTime = true
		}
	}
	if unreadable != nil {
		format := "stream %q got an item before the rewind that the codec cannot decode (%s); give the codec its old key, or the stream a new name"
		decided := "an item for that stream"
		if body != nil {
			format = "%q was done before the rewind, with an input that the codec cannot decode (%s); give the codec its old key, or the step a new name"
			decided = history.Describe(history.Event{ID: kp.x.nextID, Body: body})
		}
		kp.x.fail(kp.x.codec.Doubt(&history.NondeterminismError{
			EventIndex: kp.x.historyEvents,
			Recorded:   fmt.Sprintf(format, intent.Name, history.Shorten(unreadable.problem.Error(), 200)),
			Decided:    decided,
			Site:       cmp.Or(kp.x.guest.siteOr(callSite), endOfProgram),
		}))
		kp.x.blockForever()
	}
	return same
}

// find returns a decision with the same input: the one with the ID, or else the oldest. If there is none, it returns
// one whose input is unreadable, if there is any.
func (g *keptGroup) find(inputs Inputs, input history.Payload, id int32, fits func(history.InstanceID) bool) (same, unreadable *keptDecision) {
	free := func(d *keptDecision) bool { return !d.repeated && fits(d.Intent.Target) }
	hash, ok, err := inputs.Hash(input)
	if err != nil { // the codec cannot read what it has just written, so any of them may be the same
		if i := slices.IndexFunc(g.all, func(d *keptDecision) bool { return d.Done && free(d) }); i >= 0 {
			g.all[i].problem = err
			return nil, g.all[i]
		}
	}
	if !ok {
		return nil, nil
	}
	index := g.index(inputs)
	list := index.byHash[hash]
	for len(list) > 0 && list[0].repeated {
		list = list[1:]
		index.byHash[hash] = list
	}
	from, _ := slices.BinarySearchFunc(list, id, func(d *keptDecision, id int32) int { return cmp.Compare(d.ID, id) })
	to := from
	for to < len(list) && list[to].ID == id {
		to++
	}
	for _, part := range [][]*keptDecision{list[from:to], list} {
		for _, d := range part {
			if !free(d) {
				continue
			}
			switch equal, err := inputs.Equal(d.Input, input); {
			case err != nil:
				d.problem = err
				return nil, d
			case equal:
				return d, nil
			}
		}
	}
	if i := slices.IndexFunc(index.unreadable, free); i >= 0 {
		return nil, index.unreadable[i]
	}
	return nil, nil
}

func (g *keptGroup) index(inputs Inputs) *keptIndex {
	if index := g.byType[inputs.Type()]; index != nil {
		return index
	}
	index := &keptIndex{byHash: make(map[uint64][]*keptDecision)}
	for _, d := range g.all {
		switch hash, ok, err := inputs.Hash(d.Input); {
		case ok:
			index.byHash[hash] = append(index.byHash[hash], d)
		case err != nil && d.Done:
			d.problem = err
			index.unreadable = append(index.unreadable, d)
		}
	}
	g.byType[inputs.Type()] = index
	return index
}

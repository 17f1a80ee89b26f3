package partition

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Each [rewind.Rerun] has a row with its mark, or it would count as a new step. The rows of equal steps are a stack,
// numbered from 0, with the oldest step on top. So a turn finds one without a scan.

// rerunsPrefix is what their keys begin with.
func rerunsPrefix(a Address, e history.ExecutionID) []byte { return triesPrefix(a, e+"/reruns") }

func rerunStack(a Address, r *Record, s *history.PlannedStep, input uint64) []byte {
	target := s.Target
	if input == 0 || s.Kind == history.StepChild { // a child that is redone gets another ID
		target = ""
	}
	return binary.BigEndian.AppendUint64(rerunsPrefix(a, r.Execution), rows.Hash(0, string(s.Kind), s.Name, string(target), strconv.FormatUint(input, 16)))
}

// keepReruns writes the rows.
func (w *rewinding) keepReruns() (err error) {
	heights, inline := make(map[string]int32), w.inlineBytes()
	for _, step := range slices.Backward(w.Reruns()) {
		if w.r.guard.claims == nil && !step.IsDormant() && !step.IsRedone() {
			continue
		}
		k := kept{Mark: step.Mark}
		if step.Decided != nil {
			if k.Input, err = w.keepOldInput(step, inline); err != nil {
				return err
			} else if !step.IsRedone() { // with another input, an undone step is a new one
				continue
			}
		}
		stack := rerunStack(w.a, w.r, step.Step, step.Match)
		if err := keep(w, w.r, keptKey(stack, heights[string(stack)]), k, inline); err != nil {
			return err
		}
		heights[string(stack)]++
	}
	return nil
}

// takeRerun returns the mark of the rerun for which the code asks, and deletes its row. If there is none, it returns asked.
// id is the decision.
func takeRerun(s Store, a Address, r *Record, asked *rewind.Mark, id int32, input history.Payload) (*rewind.Mark, error) {
	k, err := popRerun(s, a, r, asked.Step, rewind.PlaceOfRedo(id), 0, xxhash.Sum64(input))
	if k == nil || err != nil {
		return asked, err
	}
	if unused, err := takeOldInput(s, a, r, k); !unused || err != nil {
		return asked, err
	}
	return k.Mark, nil
}

// popRerun takes the top of the first stack that is not empty. It returns nil if all are.
func popRerun(s Store, a Address, r *Record, step *history.PlannedStep, inputs ...uint64) (_ *kept, err error) {
	for _, hash := range inputs {
		stack := rerunStack(a, r, step, hash)
		isFree := func(n int) bool {
			value, readErr := s.Get(rows.PieceKey(keptKey(stack, int32(n)), 0))
			err = cmp.Or(err, readErr)
			return value == nil
		}
		if isFree(0) {
			continue
		}
		top := keptKey(stack, int32(sort.Search(int(r.Kept), isFree)-1))
		k, readErr := readKept(s, top)
		if err = cmp.Or(err, readErr); err != nil {
			return nil, err
		}
		return k, deleteKept(s, r, top)
	}
	return nil, err
}

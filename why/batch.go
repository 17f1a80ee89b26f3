package why

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
)

// noteBatches says how far the batches of a run are, unless they have completed. The advice for their items comes first.
func (a *Answer) noteBatches(to advisor, f Facts) {
	if f.Batches == nil {
		return
	}
	all, err := f.Batches()
	if err != nil {
		a.Sentences = append(a.Sentences, fmt.Sprintf("The batches of %s could not be read: %v.", to.id, err))
	}
	var failed, retrying, repairable bool
	for _, b := range all {
		if b.Status == history.Completed {
			continue
		}
		if b.Status == history.Running && b.Item == "" { // only then has it shown no progress in its first turn
			a.Sentences = append(a.Sentences, "The batch begins when the cluster has format level 8. Finish the upgrade for that.")
			continue
		}
		a.Sentences = append(a.Sentences, fmt.Sprintf("The batch %q has %s.", b.Title(), b.Counts()))
		if b.Stopped && (!b.AllListed || b.Ended() < b.Listed) {
			a.Sentences = append(a.Sentences, stoppedText(b))
		}
		if !b.Stopped && b.Running == 0 && b.Retrying > 0 && b.Ended()+b.Retrying+b.SetAside < b.Listed {
			a.Sentences = append(a.Sentences, "The items that are being retried take up its whole limit, so no other item starts.")
		}
		failed, retrying = failed || batches.HasItemsToList(b), retrying || b.Retrying > 0
		repairable = repairable || batches.Retriable(b)
	}
	var first []Advice
	if failed {
		first = append(first, Advice{"See the failed items, with their inputs and errors", to.about("batch failed")})
	}
	if retrying {
		first = append(first, Advice{"See the items that are being retried", to.command("batch failed", []string{string(to.id)}, "--retrying")})
	}
	if repairable {
		first = append(first, Advice{"Repair the cause. Then run only the failed items again", to.about("batch retry")})
	}
	a.Advice = append(first, a.Advice...)
}

func stoppedText(b history.BatchStatus) string {
	if b.Failed > b.Tolerate {
		return fmt.Sprintf("It starts no further items, because it has more failed items than the %d that it tolerates.", b.Tolerate)
	}
	if b.Failed >= batches.MaxFailedParts {
		return "It starts no further items, because it can keep no more failed ones for a retry."
	}
	if b.AllListed { // its code has counted more failed items than there are
		return "It starts no further items, because one of its parts was terminated."
	}
	return "It starts no further items, because their listing has failed."
}

// entersBatch returns the index of the first link that waits for a batch, or is one of its runs; -1 if there is none.
func (t trail) entersBatch(facts map[history.InstanceID]Facts) int {
	return slices.IndexFunc(t.links, func(l Link) bool {
		return builtin.IsOfBatch(facts[l.Instance].Name) || l.Cause.Kind == history.WaitsForChild && builtin.IsBatch(l.Cause.Name)
	})
}

// explainBatch tells a trail through a batch without its parts. It names a single item only if that is held up.
func (a *Answer) explainBatch(hub history.TaskHub, t trail, facts map[history.InstanceID]Facts) {
	at := t.entersBatch(facts)
	owner, inside := t.links[at].Instance, t.links[at:]
	a.Sentences = nil
	for _, l := range t.links[:at] {
		a.Sentences = append(a.Sentences, sentence(l))
	}
	if !builtin.IsOfBatch(facts[owner].Name) {
		a.Sentences, inside = append(a.Sentences, fmt.Sprintf("%s waits for its batch %s.", owner, inside[0].Cause.Target)), inside[1:]
	}
	moves := t.urgency <= moving || t.urgency == unexplored
	if moves {
		a.Advice = []Advice{{"It is under way. See its progress", advisor{hub, owner}.about("status")}}
	}
	a.noteBatches(advisor{hub, owner}, facts[owner])
	if !moves {
		if !builtin.IsBatch(facts[t.last().Instance].Name) {
			a.Sentences = append(a.Sentences, "This is what holds up one of its items:")
		}
		for _, l := range inside {
			if l == t.last() || l.Cause.Kind != history.WaitsForChild || !builtin.IsOfBatch(facts[l.Instance].Name) {
				a.Sentences = append(a.Sentences, sentence(l))
			}
		}
		a.Sentences = append(a.Sentences, details(t.last().Cause, facts[t.last().Instance])...)
	}
	outside := slices.DeleteFunc(slices.Clone(t.links[:at+1]), func(l Link) bool { return builtin.IsOfBatch(facts[l.Instance].Name) })
	a.Sentences = append(a.Sentences, otherWaits(trail{links: outside}, facts)...)
}

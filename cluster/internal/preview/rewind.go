package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxEvents bounds the histories that the preview of a rewind reads.
const maxEvents = 500_000

// Rewind returns the preview of a rewind. It calls read for each child that the rewind reaches.
func Rewind(ctx context.Context, root leader.Forecast, read func(context.Context, leader.ForecastRequest) (leader.Forecast, error)) (history.Preview, error) {
	var t rewoundTree
	t.addRewound(root, false)
	next := 0
	for ; next < len(t.sum.Children) && t.events < maxEvents; next++ {
		child := t.sum.Children[next]
		f, err := read(ctx, leader.ForecastRequest{Instance: leader.InstanceRef{Hub: root.Instance.Ref.Hub, ID: child.ID}, Action: history.Rewind, Child: &child})
		if err := t.addChild(child, f, err); err != nil {
			return history.Preview{}, fmt.Errorf("read its sub-orchestration %q: %w", child.ID, err)
		}
	}
	t.sum.MoreChildren += len(t.sum.Children) - next
	return history.Preview{
		Consequences: t.consequences(root.Instance), RunsAgain: t.sum.Reruns, MoreRunAgain: t.sum.Activities - len(t.sum.Reruns),
		Incomplete: t.sum.MoreChildren > 0 || t.purged > 0,
	}, nil
}

// rewoundTree adds up the forecasts of an instance and those below it.
type rewoundTree struct {
	sum    partition.RewindForecast // its lists have the same bounds as for one instance
	events int64                    // that were read
	// These count children by what happens to them.
	revived, running, purged, refused int
	firstRefusal                      string
}

func (t *rewoundTree) addChild(child partition.WantedChild, f leader.Forecast, err error) error {
	switch {
	case errors.Is(err, leader.ErrNotFound):
		t.purged++
	case errors.Is(err, leader.ErrExists):
		t.addRefused(child.ID, "another instance has its ID")
	case err != nil:
		return err
	case f.Obstacle != "":
		t.events += f.Instance.HistoryEvents
		t.addRefused(child.ID, f.Obstacle)
	case leader.RewoundWithParent(f.Instance.Status):
		t.revived++
		t.addRewound(f, child.Conditional)
	case f.Instance.Status.Ended():
		t.sum.Results++
	default:
		t.running++
	}
	return nil
}

func (t *rewoundTree) addRefused(id history.InstanceID, reason string) {
	if t.refused++; t.refused == 1 {
		t.firstRefusal = fmt.Sprintf("The sub-orchestration %q fails again. %s", id, Sentences(reason))
	}
}

func (t *rewoundTree) addRewound(f leader.Forecast, conditional bool) {
	one, sum := f.Rewind, &t.sum
	t.events += f.Instance.HistoryEvents
	sum.Activities += one.Activities
	sum.Unclear += one.Unclear
	sum.Calls += one.Calls
	sum.Results += one.Results
	for _, r := range one.Reruns[:min(len(one.Reruns), history.MaxReruns-len(sum.Reruns))] {
		r.Conditional = r.Conditional || conditional
		sum.Reruns = append(sum.Reruns, r)
	}
	room := min(len(one.Children), partition.MaxWantedChildren-len(sum.Children))
	for _, c := range one.Children[:room] {
		c.Conditional = c.Conditional || conditional
		sum.Children = append(sum.Children, c)
	}
	sum.MoreChildren += one.MoreChildren + len(one.Children) - room
}

func (t *rewoundTree) consequences(root leader.Instance) (s consequences) {
	sum := t.sum
	s.add("It goes back to just before its failure, and continues from there.")
	if sum.Activities+sum.Calls+sum.MoreChildren+t.purged == 0 {
		s.add("No activity runs again. If the code itself has failed, deploy the fix first.")
	}
	s.count(sum.Activities, "1 activity runs again.", "%d activities run again.")
	s.count(sum.Unclear, "1 activity may have had its effect already.", "%d activities may have had their effect already.")
	if slices.ContainsFunc(sum.Reruns, func(r history.Rerun) bool { return r.Conditional }) {
		s.add("What began after the first failure runs again only if the code calls it again.")
	}
	s.count(sum.Calls, "1 call of an entity has no result, and is sent again.", "%d calls of entities have no result, and are sent again.")
	s.count(sum.Results, "1 result is kept, even if a saga has undone its step.", "%d results are kept, even if a saga has undone their steps.")
	s.count(t.revived, "1 sub-orchestration is rewound, too.", "%d sub-orchestrations are rewound, too.")
	s.count(t.running, "1 sub-orchestration has not ended, and is awaited again.", "%d sub-orchestrations have not ended, and are awaited again.")
	s.count(t.purged,
		"1 sub-orchestration no longer exists, and starts from the beginning. All its activities run again; they are not listed.",
		"%d sub-orchestrations no longer exist, and start from the beginning. All their activities run again; they are not listed.")
	if t.refused > 0 {
		s = append(s, t.firstRefusal)
	}
	s.count(t.refused-1, "1 other sub-orchestration fails again, too.", "%d other sub-orchestrations fail again, too.")
	s.count(sum.MoreChildren,
		"The preview has left out 1 sub-orchestration, so more may run again.", "The preview has left out %d sub-orchestrations, so more may run again.")
	s.ifChild(root, "Its parent %q does not get the new result, unless the parent is rewound.")
	return s
}

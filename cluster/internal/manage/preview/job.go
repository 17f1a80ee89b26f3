package preview

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// JobFacts are what the dry run of a job has found.
type JobFacts struct {
	api.JobPreview
	Change history.Change
	// Failures counts the orchestrations to rewind by their failure.
	Failures map[string]int64
	// Unread counts the orchestrations to purge that have unread events.
	Unread int64
	// InBatch is the part of Skipped that a purge takes only together with a batch or its run.
	InBatch    int64
	HasArchive bool // the task hub has an archive
}

// Job returns the consequences of a job. They name no flag, because the console shows them, too.
func Job(f JobFacts) []string {
	var s consequences
	s.ofFailures(f.Failures)
	if f.Change.OnlyDecides(f.Filter) {
		s.add("They do not go back again. They get your decisions, and their code is tried again.")
	} else if f.Change.Action == history.Rewind && f.Change.HasPoint() {
		s.add("They go back to the step that you have named. It runs again even if it has succeeded, and its first effect is not undone.")
	} else {
		s = append(s, actions.Of(f.Change.Action).Effect)
	}
	s.add("It runs as a job in the cluster, also after you leave. You can stop it, but not undo it.")
	s.addIf(f.Filter.SelectsByTagOnly() && f.Change.Action != history.Restart && f.Change.Action != history.Fork && f.Change.Action != history.Purge,
		"A tag alone selects no children. To select some, add their name, their parent or what they wait for.")
	s.addIf(f.Change.Recursive, "The number leaves out their children, which are changed even if they do not match.")
	s.addIf(f.Change.Action == history.Restart && !f.Change.NewIDs, "The new runs replace the old ones, whose histories stay readable as earlier executions.")
	s.addIf(f.Skipped > 0 && f.Change.Action == history.LetFail, "%d of the %d that fit the filters would be skipped, because they are not parked for a panic.", f.Skipped, f.Matched)
	s.addIf(f.InBatch > 0, "%d of the %d that fit the filters are batches, or belong to one. They are deleted only together with the run that has started the batch.", f.InBatch, f.Matched)
	s.addIf(f.Skipped > f.InBatch && f.Change.Action == history.Purge,
		`%d of the %d that fit the filters would stay until you dismiss their steps to check. To list them, filter by what waits for "check".`, f.Skipped-f.InBatch, f.Matched)
	s.addIf(f.Unread > 0, `%d of them have unread events, which a purge deletes with their data. To list them, filter by what waits for "unread".`, f.Unread)
	s.addIf(f.Change.Action == history.Purge && f.Change.Recursive, "Children that have steps to check stay.")
	s.addIf(f.Change.Action == history.Purge && f.HasArchive, notArchived)
	if f.Rewinds != nil {
		s.ofRewinds(f)
	}
	return s
}

// NoneAccepted returns the refusal of a job whose plans show that it would change nothing, or "".
func NoneAccepted(p api.JobPreview) string {
	switch n := p.Rewinds; {
	case p.Matched == 0 || n.Checked < p.Matched || n.Accepted > 0:
		return ""
	case n.Missing == n.Checked:
		return "Nothing would change, because none of them has that step."
	}
	return "Nothing would change, because each one would be refused or skipped."
}

func (s *consequences) addIf(wanted bool, format string, args ...any) {
	if wanted {
		s.add(format, args...)
	}
}

// ofFailures names the most frequent failures. A repair may have removed only one of them.
func (s *consequences) ofFailures(counts map[string]int64) {
	const named = 5
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }
	for _, failure := range slices.SortedFunc(maps.Keys(counts), byCount)[:min(len(counts), named)] {
		s.add("%d failed with: %s", counts[failure], failure)
	}
	s.count(len(counts)-named, "The rest have 1 other failure.", "The rest have %d other failures.")
}

// ofRewinds says what the summed plans of a job mean.
func (s *consequences) ofRewinds(f JobFacts) {
	n, partly := f.Rewinds, f.Matched > f.Rewinds.Checked
	s.addIf(partly, "The numbers below are those of the newest %d.", n.Checked)
	s.addIf(!partly && f.Changes() < f.Matched, "In all, %d match the filters. The numbers below count among all of them.", f.Matched)
	s.ofGuard(f.Change.Guard, n.Plan())
	s.addIf(n.Missing > 0, "%d of them would be skipped, because they have no such step: %s.", n.Missing, history.OutOfReach)
	s.addIf(n.InBatch > 0, "%d of them would be skipped, because only their batch runs them again.", n.InBatch)
	s.addIf(n.Stops > 0, "%d of them have not ended, and would be stopped first. Their running steps count as unknown.", n.Stops)
	s.addIf(n.WithParent > 0, "%d of them would be left to the rewinds of their parents. Check afterwards whether these have reached them.", n.WithParent)
	s.addIf(n.Uncancels > 0, "%d of them would forget a cancellation, and do the rest of the work.", n.Uncancels)
	s.addIf(n.MayPark > 0, "%d of them may need a decision later, if their code skips an old step or changes its input.", n.MayPark)
	for _, o := range slices.Sorted(maps.Keys(n.Objections)) {
		s.addIf(o != history.ObjectionUndone, "%d of them would be refused. %s", n.Objections[o], "For example, "+n.Examples[o])
	}
	s.addIf(n.NeedRepeats > 0, "In all, %d of them would be refused unless you allow repeats.", n.NeedRepeats)
	s.addIf(n.Undone > 0 || partly && f.Change.Action != history.Restart && !f.Change.OnlyDecides(f.Filter), "A saga has undone steps in %d of them. The %s is refused for %d of these. %s.",
		n.Undone, f.Change.Action, n.Refused, rewindways.UndoneText(f.Change.Undone))
	s.addIf(f.Change.Undone.AllowsRepeats(), repeatsAllowed)
}

package preview

import "github.com/reprise-run/reprise/history"

// PurgeFacts are what the preview of a purge has found below an orchestration.
type PurgeFacts struct {
	Recursive    bool                  // the purge includes sub-orchestrations
	Ended, Open  int                   // sub-orchestrations
	EndedToCheck int                   // those of the Ended that have steps to check
	Batches      int                   // that a purge deletes although it is not recursive
	Incomplete   bool                  // there are more than were counted
	HasArchive   bool                  // the task hub has an archive
	ToCheck      []history.StepToCheck // of the orchestration itself
	Untaken      []history.Untaken     // likewise
	Gone         bool                  // the orchestration itself is deleted already
	Marked       bool                  // retention has left the mark of its ID
}

const notArchived = "Nothing is written to the archive of the task hub."

// Purge returns the preview of a purge of an orchestration.
func Purge(f PurgeFacts) history.Preview {
	s := consequences{"It is deleted for good, with its input, result and history.", "A start with its ID then begins a new instance, even if it repeats an earlier start."}
	if f.Marked {
		s = consequences{"Retention has deleted its run. The purge frees its ID, so that a start with this ID runs again."}
	} else if f.Gone {
		s = consequences{"Its run is deleted already."}
	}
	var losses consequences
	if len(f.ToCheck) > 0 {
		losses = append(losses, "Its steps to check are forgotten: "+history.DescribeSteps(f.ToCheck)+".")
	}
	losses.count(f.EndedToCheck, "The steps to check of 1 sub-orchestration are forgotten.", "The steps to check of %d sub-orchestrations are forgotten.")
	losses.ofUntaken(f.Untaken)
	losses.addIf(f.HasArchive, notArchived)
	s = append(s, losses...)
	s.count(f.Batches, "Its batch is deleted, too, with its items.", "Its %d batches are deleted, too, with their items.")
	if f.Batches > 0 {
		s.add("If it has other sub-orchestrations, they stay.")
	} else if !f.Recursive {
		s.add("If it has sub-orchestrations, they stay.")
	}
	s.count(f.Ended, "1 sub-orchestration is deleted, too.", "%d sub-orchestrations are deleted, too.")
	s.count(f.Open, "1 sub-orchestration has not ended, and stays.", "%d sub-orchestrations have not ended, and stay.")
	if f.Incomplete {
		s.add("The preview has not counted all sub-orchestrations. The others that have ended are deleted, too.")
	}
	return history.Preview{Consequences: s, Losses: losses, Incomplete: f.Incomplete}
}

// ofUntaken counts the events that are deleted with a run.
func (s *consequences) ofUntaken(all []history.Untaken) {
	s.count(history.CountUntakenEvents(all), "1 event that its code has not taken is deleted, with its data. No run gets it.",
		"%d events that its code has not taken are deleted, with their data. No run gets them.")
}

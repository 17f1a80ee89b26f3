package preview

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestShortRefusalsKeepTheReasonAndNameNoFlag(t *testing.T) {
	for o, c := range map[history.Objection][2]string{
		history.ObjectionImpossible: {notRewindable + "it has 9 MiB; give the nodes more memory", "It has 9 MiB. Give the nodes more memory."},
		history.ObjectionUndone:     {"a saga has undone pay; use --undone redo", "A saga has undone pay. The undone steps must be redone or kept."},
		history.ObjectionFrom:       {"name a step with --from", "It needs a single step to go back to, and decisions that fit."},
	} {
		if got := withShortRefusal(history.Preview{Plan: &history.Plan{Objections: []history.Objection{o}}}, c[0]).ShortRefusal; got != c[1] {
			t.Errorf("%s: %q, want %q", o, got, c[1])
		}
	}
}

package why

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// onUndone answers for a failed orchestration in which a saga has undone steps.
func (a advisor) onUndone(f Facts, examine Advice, repair string) Answer {
	rewind := func(choice history.Undone) []string {
		return a.command("rewind", []string{string(a.id)}, "--undone", string(choice))
	}
	return Answer{
		Sentences: append(failed(a.id, f.Failure), fmt.Sprintf("A saga has run the undo of %s.", history.UndoneText(f.Undone))),
		Advice: []Advice{
			examine,
			{repair + ". The undone steps then run again, under new keys", rewind(history.RedoUndone)},
			{"If you have restored their effects by hand, keep their results instead", rewind(history.KeepUndone)},
		},
	}
}

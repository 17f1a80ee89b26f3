package why

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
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

// onDated answers for a failed orchestration whose rewind is refused, because a later time might repeat steps.
func (a advisor) onDated(f Facts, examine Advice, repair string) Answer {
	refused := fmt.Sprintf("A plain rewind is refused: the code has read the clock before %s, and with a later time in its input, a step acts again.", stepnames.List(f.Dated))
	return Answer{
		Sentences: append(failed(a.id, f.Failure), refused),
		Advice: []Advice{
			examine,
			{"If an input there depends on o.Now(), do the remaining work by hand, or deploy code that gives the step its recorded input. " +
				"A fork or a restart may repeat the step, too. See the inputs", a.about("history")},
			{repair + ", but only if those inputs stay the same, or repeats do no harm. See first what would run",
				a.command("rewind", []string{string(a.id)}, "--allow-repeats", "--dry-run")},
		},
	}
}

// onHandled answers for a failed orchestration whose rewind is refused, because its code has gone on after a failure.
func (a advisor) onHandled(f Facts, examine Advice, repair string) Answer {
	refused := fmt.Sprintf("A plain rewind is refused: it would repeat %s, which the code may have replaced with later steps.", stepnames.List(f.Handled))
	return Answer{
		Sentences: append(failed(a.id, f.Failure), refused),
		Advice: []Advice{
			examine,
			{"If a later step has done the same work in another way, do the remaining work by hand. See the steps", a.about("history")},
			{repair + ", but only if none has. See first what would run", a.command("rewind", []string{string(a.id)}, "--allow-repeats", "--dry-run")},
		},
	}
}

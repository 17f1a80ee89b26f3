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
	sentences := append(failed(a.id, f.Failure), fmt.Sprintf("A saga has run the undo of %s.", history.UndoneText(f.Undone)))
	if len(f.Unrepeatable) > 0 {
		sentences = append(sentences, fmt.Sprintf("%s is to run at most once, and may have had its effect. "+
			"If it was not undone, ask its service before you add --allow-repeats.", stepnames.List(f.Unrepeatable)))
	}
	return Answer{
		Sentences: sentences,
		Advice: []Advice{
			examine,
			{repair + ". The undone steps then run again, under new keys", rewind(history.RedoUndone)},
			{"If you have restored their effects by hand, keep their results instead", rewind(history.KeepUndone)},
		},
	}
}

// onDated answers for a failed orchestration whose rewind is refused, because a later time might repeat steps.
func (a advisor) onDated(f Facts, examine Advice, repair string) Answer {
	return a.onRepeats(f, examine,
		fmt.Sprintf("the code has read the clock before %s, and with a later time in its input, a step acts again", stepnames.List(f.Dated)),
		"If an input there depends on o.Now(), do the remaining work by hand, or deploy code that gives the step its recorded input. "+
			"A fork or a restart may repeat the step, too. See the inputs",
		repair+", but only if those inputs stay the same, or repeats do no harm")
}

// onHandled answers for a failed orchestration whose rewind is refused, because its code has gone on after a failure.
func (a advisor) onHandled(f Facts, examine Advice, repair string) Answer {
	return a.onRepeats(f, examine,
		fmt.Sprintf("it would repeat %s, although the code has gone on without its result", stepnames.List(f.Handled)),
		"If a later step has replaced it, has undone work, or would get another input now, do the remaining work by hand. See the steps",
		repair+", but only if the later steps stay right")
}

// onUnrepeatable answers for a failed orchestration whose rewind is refused, because an activity must not run twice.
func (a advisor) onUnrepeatable(f Facts, examine Advice, repair string) Answer {
	return a.onRepeats(f, examine,
		fmt.Sprintf("it would repeat %s, which is to run at most once, and may have had its effect", stepnames.List(f.Unrepeatable)),
		"Ask the service. If it has acted, do the remaining work by hand. See the inputs",
		repair+", but only if it has not")
}

// onMissingChild answers for a failed orchestration whose rewind is refused, because a child would start anew.
func (a advisor) onMissingChild(f Facts, examine Advice, repair string) Answer {
	return a.onRepeats(f, examine,
		fmt.Sprintf("the sub-orchestration %q does not exist, so it would start from the beginning", f.MissingChild),
		"If it has done a part of its work, do the rest by hand. See the steps",
		repair+", but only if repeats do no harm")
}

// onRepeats gives the reason why a rewind needs --allow-repeats, what to check in the history, and when to allow them.
func (a advisor) onRepeats(f Facts, examine Advice, reason, check, allow string) Answer {
	return Answer{
		Sentences: append(failed(a.id, f.Failure), "A plain rewind is refused: "+reason+"."),
		Advice: []Advice{
			examine,
			{check, a.about("history")},
			{allow + ". See first what would run", a.command("rewind", []string{string(a.id)}, "--allow-repeats", "--dry-run")},
		},
	}
}

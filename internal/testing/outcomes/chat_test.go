//go:build long

package outcomes

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestTheExcusesOfASavingChatAreNarrow(t *testing.T) {
	ended := sending{Step: step(RunAndUpdate), err: client.ErrEnded}
	crash := trouble{fate: Crash, from: time.Unix(1, 0)}
	inCrash := sending{Step: step(RunAndUpdate), err: client.ErrEnded, to: crash.from}
	untaken := sending{Step: step(RunAndUpdate), err: client.ErrNotTaken, to: crash.from}
	for name, c := range map[string]struct {
		sent    sending
		heardIn []int // lives
		wrong   bool
	}{
		"an event is purged":                       {sending{Step: step(Raise), purged: true}, nil, false},
		"an event is lost after the purge":         {sending{Step: step(Raise)}, nil, true},
		"an event of another run is lost":          {sending{Step: step(Raise), by: ByParent}, nil, true},
		"a failed update acts after the rewind":    {ended, []int{1}, true},
		"a failed update acts before the rewind":   {ended, []int{0}, true},
		"a failed update acts twice":               {ended, []int{1, 1}, true},
		"after a crash, it acts after the rewind":  {inCrash, []int{1}, false},
		"after a crash, it acts before the rewind": {inCrash, []int{0}, true},
		"after a crash, it acts twice":             {inCrash, []int{1, 1}, true},
		"after a crash, an untaken one acts":       {untaken, []int{1}, true},
	} {
		var end run
		end.Status = history.Completed
		e := &evidence{
			program: Program{Scene: Chat, With: features{Saves}, Steps: []Step{step(RunAndRaise, Purged)}},
			repairs: features{Rewind}, sent: []sending{c.sent}, runs: map[reprise.InstanceID]run{"": end},
		}
		e.troubles = []trouble{crash}
		for _, life := range c.heardIn {
			e.effects = append(e.effects, effect{request: request{life: life}})
		}
		wrong := false
		judge{e, func(r Rule, _ string, _ ...any) { wrong = wrong || r == messageCountsOnce }}.chat()
		if wrong != c.wrong {
			t.Errorf("%s: the judge complains: %t", name, wrong)
		}
	}
}

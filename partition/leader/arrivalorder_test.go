package leader

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// listener is code that tracks messages. It sets timers of two hours, one hour and a day, and notes what arrives.
type listener struct {
	fakeExecutor
	heard []string
}

func (l *listener) Episode(_ context.Context, req contract.EpisodeRequest) (episode history.Episode, _ error) {
	for _, e := range req.Arrived {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			episode.Decided = []history.Event{{Body: history.EditionRecord(2)}}
			for i, hours := range []time.Duration{2, 1, 24} {
				episode.Decided = append(episode.Decided, history.Event{ID: int32(i + 1), Body: &history.TimerCreated{FireAt: e.Time.Add(hours * time.Hour)}})
			}
		case *history.TimerFired:
			l.heard = append(l.heard, fmt.Sprint("timer", b.TimerID))
		case *history.EventRaised:
			l.heard = append(l.heard, b.Name)
		}
	}
	return episode, nil
}

func newListener(t *testing.T) (*smallNode, *listener) {
	n, code := newSmallNode(t), &listener{}
	n.loop.cfg.Executor = code
	return n, code
}

// The loop takes its inputs before it fires timers, so a jump of the clock is like a leader that lags.
func TestLateEventOvertakesNoTimer(t *testing.T) {
	for _, suspended := range []bool{false, true} {
		n, code := newListener(t)
		n.settle(n.start("a", "listen"))
		if suspended {
			n.must(n.do("a", &suspendCommand{}))
		}
		n.must(n.raise("a", "timely", 0))
		n.now = n.now.Add(3 * time.Hour)
		n.must(n.raise("a", "late", 0))
		n.now = n.now.Add(24 * time.Hour)
		n.must(n.raise("a", "last", 0))
		n.must(n.do("a", &resumeCommand{}))
		n.expect("the order", strings.Join(code.heard, " "), "timely timer2 timer1 late timer3 last")
	}
}

func TestLookLetsOnlyOneEventOvertake(t *testing.T) {
	for inbox, want := range map[string]string{"aab": "aa|b", "aaba": "aa+|ba", "baa": "a+|ba", "ata": "a+|ta", "ba": "a|b", "b": "|b"} {
		in := &loadedInstance{record: &partition.Record{Rules: partition.Rules{Edition: 2}, Looks: partition.Looks{Last: history.LooksFor("a")}}}
		in.messages = []*message{newMessage(time.Time{}, history.OrchestratorStarted{})}
		letters := make(map[*message]string)
		for _, letter := range strings.Split(inbox, "") {
			m := newMessage(time.Time{}, &history.EventRaised{Name: letter})
			if letter == "t" {
				m.Event.Body = &history.TimerFired{}
			}
			in.messages, letters[m] = append(in.messages, m), letter
		}
		n, note := in.nextMessages(time.Time{})
		got := ""
		for i, m := range in.messages {
			if got += letters[m]; i == n-1 && note.MoreEvents {
				got += "+|"
			} else if i == n-1 {
				got += "|"
			}
		}
		if got != want {
			t.Errorf("a look for a divides %s into %s, want %s", inbox, got, want)
		}
	}
}

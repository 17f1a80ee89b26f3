package history

import (
	"testing"
	"time"
)

func TestMismatchIn(t *testing.T) {
	steps := map[string]Body{
		"":                                      nil,
		`TaskScheduled "say \"hi\""`:            &TaskScheduled{Name: `say "hi"`, Input: Payload(`"; the code does: Harm (at home)"`)},
		`SubOrchestrationInstanceCreated "kid"`: &SubOrchestrationInstanceCreated{Name: "kid", Instance: "order-7:1"},
		`EntityOperationCalled "add"`:           &EntityOperationCalled{Operation: "add", Target: "@account@bob"},
		"EntityLockRequested":                   &EntityLockRequested{LockSet: []InstanceID{"@account@bob"}},
		"TimerCreated":                          &TimerCreated{FireAt: time.Unix(7, 0)},
		"ExecutionCompleted Failed":             &ExecutionCompleted{Status: Failed, Failure: &Failure{Message: "order 7"}},
	}
	side := func(step string) string {
		if step == "" {
			return ""
		}
		return Describe(Event{ID: 3, Body: steps[step]})
	}
	for recorded := range steps {
		for decided := range steps {
			e := &NondeterminismError{EventIndex: 9, Recorded: side(recorded), Decided: side(decided), Site: "shop.go:12"}
			if r, d, site := MismatchIn(e.Error()); r != recorded || d != decided || site != e.Site {
				t.Errorf("%v: got %q, %q, %q", e, r, d, site)
			}
		}
	}
}

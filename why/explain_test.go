package why

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// cluster/internal/nodetest/why_test.go has the common causes on three nodes. These tests have what is hard to arrange there.

type world map[history.InstanceID]Facts

func (w world) look(id history.InstanceID) (Facts, error) {
	f, ok := w[id]
	f.Missing = !ok
	return f, nil
}

// waits returns the facts of an instance with causes such as "child:a". It is in the critical section 0.
func waits(causes ...string) Facts {
	f := Facts{Sections: []int32{0}}
	for _, text := range causes {
		kind, target, _ := strings.Cut(text, ":")
		c := history.Cause{Target: target, Task: new(int32)}
		if err := c.Kind.UnmarshalJSON([]byte(`"` + kind + `"`)); err != nil {
			panic(err)
		}
		f.Causes = append(f.Causes, c)
	}
	return f
}

func chainOf(a Answer) string {
	var words []string
	for _, l := range a.Chain {
		words = append(words, fmt.Sprintf("%s:%v", l.Instance, l.Cause.Kind))
	}
	if a.Cycle {
		words = append(words, "cycle")
	}
	return strings.Join(words, " ")
}

func TestFailureNamesItsActivity(t *testing.T) {
	inner := &history.Failure{Message: "no stock", Activity: &history.FailedActivity{Instance: "b", TaskID: 2, Name: "reserve"}}
	w := world{"a": {Status: history.Failed, Failure: &history.Failure{Message: "order: no stock", Inner: []*history.Failure{inner}}}}
	a, err := Explain("default", "a", w.look)
	if want := `activity "reserve" (task 2) of b`; err != nil || !strings.Contains(a.String(), want) {
		t.Errorf("%q, %v, want %q", a, err, want)
	}
}

func TestAPartOfABatchIsNotOfferedForTermination(t *testing.T) {
	for name, offered := range map[string]bool{"order": true, builtin.PartOf("list"): false} {
		stuck := history.Cause{Kind: history.WaitsForActivity, Target: "refund", Task: new(int32), State: history.ActivityHeld, Until: time.Unix(9, 0)}
		a, err := Explain("default", "a", world{"a": waits("child:b"), "b": {Name: name, Causes: []history.Cause{stuck}}}.look)
		if err != nil || strings.Contains(fmt.Sprint(a.Advice), "terminate") != offered {
			t.Errorf("%s: advice %v, %v", name, a.Advice, err)
		}
	}
}

func TestReproIsAdvisedOnlyForGoCode(t *testing.T) {
	for _, onWorker := range []bool{false, true} {
		w := world{"a": {Status: history.Failed, Failure: &history.Failure{Message: "no stock"}, OnWorker: onWorker}}
		a, err := Explain("default", "a", w.look)
		if err != nil || strings.Contains(fmt.Sprint(a.Advice), "repro") == onWorker {
			t.Errorf("on a worker: %v: advice %v, %v", onWorker, a.Advice, err)
		}
	}
}

func TestChains(t *testing.T) {
	for _, c := range []struct {
		name  string
		world world
		want  string
	}{
		{"an event with a time limit", world{"a": waits("update:u", "timer", "event:e")}, "a:event"},
		{"the child that needs a person", world{"a": waits("child:b", "child:c", "child:d"), "b": waits("activity:x"), "c": waits("code"), "d": waits("event:e")}, "a:child c:code"},
		{"suspended, whatever its child does", world{"a": waits("child:b", "resume"), "b": waits("code")}, "a:resume"},
		{"a child that has ended", world{"a": waits("child:b"), "b": {Status: history.Completed}}, "a:child b:message"},
		{"a child that has not started", world{"a": waits("child:b")}, "a:child b:message"},
		{"a full entity", world{"a": waits("capacity:@e@1"), "@e@1": waits("code")}, "a:capacity @e@1:code"},
		{"the holder calls its entity", world{"a": waits("entity:@e@1"), "@e@1": waits("unlock:a", "turn")}, "a:entity @e@1:turn"},
		{"behind such a holder", world{"a": waits("lock:@e@1"), "b": waits("entity:@e@1"), "@e@1": waits("unlock:b", "turn")}, "a:lock @e@1:unlock b:entity @e@1:turn"},
		{"two ways to one holder", world{"a": waits("entity:@e@1", "entity:@e@2"), "@e@1": waits("unlock:b"), "@e@2": waits("unlock:b"), "b": waits("timer")}, "a:entity @e@1:unlock b:timer"},
		{"a cycle further down", world{"a": waits("child:b"), "b": waits("child:c"), "c": waits("lock:@e@1"), "@e@1": waits("unlock:b")}, "a:child b:child c:lock @e@1:unlock cycle"},
		{"no cycle, because the release is on its way", world{"a": {Causes: waits("child:b").Causes}, "b": waits("lock:@e@1"), "@e@1": waits("unlock:a")}, "a:child b:lock @e@1:unlock a:message"},
		{"no cycle while the holder works", world{"a": waits("lock:@e@1"), "@e@1": waits("unlock:b"), "b": waits("child:a", "child:c"), "c": waits("activity:x")}, "a:lock @e@1:unlock b:child c:activity"},
		{"work outside a cycle does not end it", world{"a": waits("activity:x", "child:b"), "b": waits("child:c"), "c": waits("lock:@e@1"), "@e@1": waits("unlock:b")}, "a:child b:child c:lock @e@1:unlock cycle"},
		{"the event may be among those that are stored", world{"a": waits("event:e", "turn")}, "a:turn"},
		{"a holder without a leader", world{"a": waits("lock:@e@1"), "@e@1": waits("unlock:b"), "b": {Causes: waits("leader:3").Causes}}, "a:lock @e@1:unlock b:leader"},
	} {
		a, err := Explain("default", "a", c.world.look)
		if got := chainOf(a); err != nil || got != c.want || len(a.Advice) == 0 {
			t.Errorf("%s: %q, want %q; advice %v, %v", c.name, got, c.want, a.Advice, err)
		}
	}
}

// The holder may leave its section when the event comes, without awaiting its child.
func TestDoubtfulCycle(t *testing.T) {
	w := world{"a": waits("event:e", "child:b"), "b": waits("lock:@e@1"), "@e@1": waits("unlock:a")}
	a, err := Explain("default", "a", w.look)
	if err != nil || !a.Cycle || strings.Join(a.Advice[0].Command, " ") != "reprise status a" {
		t.Errorf("%v\n%v, %v", a, a.Advice, err)
	}
}

func TestAdviceForRareCauses(t *testing.T) {
	for want, c := range map[string]history.Cause{
		"reprise update a approve --data JSON": {Kind: history.WaitsForUpdate, Target: "approve"},
		"add a node":                           {Kind: history.WaitsForActivity, State: history.ActivityQueued, Task: new(int32)},
		"restart its node":                     {Kind: history.WaitsForCode, State: history.CodeStuck},
		"binds the local activity":             {Kind: history.WaitsForCode, State: history.CodeLacksLocal},
		"Each new program tries":               {Kind: history.WaitsForCode, State: history.CodeUnrecordable},
		"it continues by itself":               {Kind: history.WaitsForTurn},
	} {
		a, err := Explain("default", "a", world{"a": {Causes: []history.Cause{c}}}.look)
		if got := fmt.Sprint(a.Advice); err != nil || !strings.Contains(got, want) {
			t.Errorf("%v %s: advice %s, %v; want %q", c.Kind, c.State, got, err, want)
		}
	}
}

// Instances that move between the reads of a walk can look like a cycle.
func TestMovingInstancesAreNoCycle(t *testing.T) {
	w := world{"b": waits("lock:@e@1"), "@e@1": waits("unlock:a")}
	task := int32(0)
	a, err := Explain("default", "a", func(id history.InstanceID) (Facts, error) {
		task++
		w["a"] = waits("child:b")
		*w["a"].Causes[0].Task = task
		return w.look(id)
	})
	if got := chainOf(a); err != nil || got != "a:child b:message" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestEndlessTree(t *testing.T) {
	looks := 0
	a, err := Explain("default", "a", func(history.InstanceID) (Facts, error) {
		looks++
		return waits(fmt.Sprint("child:left", looks), fmt.Sprint("child:right", looks)), nil
	})
	if err != nil || looks > maxLooks || strings.Join(a.Advice[0].Command, " ") != fmt.Sprint("reprise why left", maxLooks) {
		t.Errorf("%d looks, advice %v, %v", looks, a.Advice, err)
	}
}

func TestUpdateWithATimeLimit(t *testing.T) {
	a, err := Explain("default", "a", world{"a": waits("update:approve", "timer")}.look)
	if got := fmt.Sprint(a.Advice); err != nil || !strings.Contains(got, "reprise update a approve") {
		t.Errorf("%s, %v", got, err)
	}
}

// Workers do not tell which events they wait for. To wait for the timer could let an approval expire.
func TestTimerOnAWorker(t *testing.T) {
	facts := waits("timer")
	facts.Causes[0].OnWorker = true
	a, err := Explain("default", "a", world{"a": facts}.look)
	if got := fmt.Sprint(a.Advice); err != nil || !strings.Contains(got, "the code may no longer wait for it") || !strings.Contains(got, "reprise raise a EVENT") {
		t.Errorf("%s, %v", got, err)
	}
}

func TestAnEventDoesNotHideWork(t *testing.T) {
	w := world{
		"works":   waits("event:withdraw", "activity:ship"),
		"parent":  waits("event:withdraw", "child:waiting"),
		"waiting": waits("event:approval", "timer"),
		"fans":    waits("activity:a", "activity:b", "activity:c", "activity:d", "activity:e", "event:withdraw"),
	}
	for id, want := range map[history.InstanceID]struct{ chain, others string }{
		"works":  {"works:activity", `works also waits for: event "withdraw".`},
		"parent": {"parent:child waiting:event", "waiting also waits for: timer 0"},
		"fans":   {"fans:activity", `fans also waits for: event "withdraw"; activity "b" (task 0), attempt 0; activity "c" (task 0), attempt 0; 2 more.`},
	} {
		a, err := Explain("default", id, w.look)
		if err != nil || chainOf(a) != want.chain || !strings.Contains(a.String(), want.others) {
			t.Errorf("%s: %s, %v\n%s\nwant %+v", id, chainOf(a), err, a, want)
		}
	}
}

func TestEndedInstanceCountsUntakenEvents(t *testing.T) {
	untaken := []history.Untaken{{Name: "first"}, {Name: "second"}, {Name: "bad", Skipped: "no data"}, {More: 2}}
	for _, status := range []history.Status{history.Failed, history.Terminated} {
		w := world{"a": {Status: status, Failure: &history.Failure{Message: "broken"}, Untaken: untaken}}
		a, err := Explain(history.DefaultTaskHub, "a", w.look)
		if text := strings.Join(a.Sentences, " "); err != nil || !strings.Contains(text, `event "first"`) || !strings.Contains(text, "and 3 more") {
			t.Errorf("%v: %s, %v", status, text, err)
		}
	}
}

func TestAdviceForTypos(t *testing.T) {
	field := []history.Cause{{Kind: history.WaitsForCode, State: history.CodeCodecFails, Code: "unknown-field", Subject: "Cnts"}}
	w := world{
		"new":   {Status: history.Pending, Causes: field},
		"begun": {Status: history.Running, Causes: field},
		"@acount@max": {
			Causes: []history.Cause{{Kind: history.WaitsForCode, State: history.CodeUnbound, Code: "unknown-name", Name: "@acount"}},
			Meant:  func(history.Cause) string { return "account" },
		},
	}
	for id, want := range map[history.InstanceID]string{
		"new":         "reprise start NAME --id new --replace Pending --input JSON",
		"begun":       "", // a new start would repeat its steps
		"@acount@max": "reprise resolve @acount@max --failure TEXT",
	} {
		if a, err := Explain("default", id, w.look); err != nil || strings.Join(a.Advice[0].Command, " ") != want {
			t.Errorf("%s: %v, %v, want %q first", id, a.Advice, err, want)
		}
	}
}

func TestALockComesBeforeAPurge(t *testing.T) {
	for _, code := range []string{"unknown-field", ""} {
		entity := waits("unlock:a")
		entity.Causes = append(entity.Causes, history.Cause{Kind: history.WaitsForCode, State: history.CodeStateMismatch, Code: code})
		w := world{"a": waits("entity:@stock@x"), "@stock@x": entity}
		for id := range w {
			a, err := Explain("default", id, w.look)
			if n := len(a.Advice); err != nil || n < 2 || fmt.Sprint(a.Advice[n-2].Command, a.Advice[n-1].Command) != "[reprise cancel a] [reprise purge @stock@x]" {
				t.Errorf("%s, %q: %v, %v", id, code, a.Advice, err)
			}
		}
	}
}

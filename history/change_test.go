package history

import (
	"slices"
	"testing"
)

// A change of many orchestrations takes only those that it can change.
func TestChangeFitsStatus(t *testing.T) {
	for _, c := range []struct {
		change   Change
		of, want []Status // no status in want: refused
	}{
		{Change{Action: Rewind}, nil, []Status{Failed}},
		{Change{Action: Rewind}, []Status{Failed, Completed}, []Status{Failed}},
		{Change{Action: Rewind}, []Status{Completed}, nil},
		{Change{Action: Rewind}, []Status{Terminated, Running}, []Status{Terminated}},
		{Change{Action: Rewind, Guard: &Guard{From: "ask"}}, nil, []Status{Pending, Running, Suspended, Completed, Failed, Canceled, Terminated}},
		{Change{Action: Purge}, []Status{Running, Terminated}, []Status{Terminated}},
		{Change{Action: Purge}, []Status{Running}, nil},
		{Change{Action: Resume}, nil, []Status{Suspended}},
		{Change{Action: Restart}, []Status{Running}, nil},
		{Change{Action: Restart, NewIDs: true}, []Status{Running}, []Status{Running}},
	} {
		got, err := c.change.Fitting(Filter{Status: c.of})
		if (err != nil) != (c.want == nil) || !slices.Equal(got.Status, c.want) {
			t.Errorf("%+v of %v: %v, %v; want %v", c.change, c.of, got.Status, err, c.want)
		}
	}
}

// A change refuses what its action does not use, so that nobody waits for an effect.
func TestInvalidChanges(t *testing.T) {
	for _, c := range []Change{
		{}, {Action: "delete"}, {Action: Raise}, {Action: Cancel, Event: "go"}, {Action: Suspend, Data: JSONPayload("1")},
		{Action: Cancel, Recursive: true}, {Action: Cancel, WithoutChildren: true}, {Action: Terminate, Recursive: true, WithoutChildren: true}, {Action: Purge, NewIDs: true},
		{Action: Restart, Undone: RedoUndone}, {Action: Restart, Guard: &Guard{From: "pay"}}, {Action: Rewind, Guard: &Guard{From: "3", Pick: PickEvent}},
		{Action: Fork, Guard: &Guard{From: "0", Pick: PickEvent}}, {Action: Fork, Guard: &Guard{From: "pay", Decisions: []Decision{{Ignore, "mail"}}}},
	} {
		if err := c.Validate(); err == nil {
			t.Errorf("%+v is valid", c)
		}
	}
	for _, c := range []Change{{Action: Raise, Event: "go", Data: JSONPayload("1")}, {Action: Purge, Recursive: true}, {Action: Restart, NewIDs: true}} {
		if err := c.Validate(); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestRewindOfRunsThatNeedADecision(t *testing.T) {
	c := Change{Action: Rewind}
	if got, err := c.Fitting(Filter{WaitsFor: "decision"}); err != nil || !slices.Equal(got.Status, []Status{Running}) {
		t.Errorf("got %v, %v; want running ones", got.Status, err)
	}
	for _, f := range []Filter{{WaitsFor: "decision", Status: []Status{Failed}}, {WaitsFor: "code", Status: []Status{Running}}} {
		if _, err := c.Fitting(f); err == nil {
			t.Errorf("%+v fits", f)
		}
	}
}

func TestOnlyAPurgeSelectsChildrenByATag(t *testing.T) {
	for action, topLevel := range map[Action]bool{Purge: false, Cancel: true, Terminate: true, Rewind: true} {
		if f, err := (Change{Action: action}).Fitting(Filter{Tags: map[string]string{"customer": "42"}}); err != nil || f.TopLevel != topLevel {
			t.Errorf("%s selects only the top level: %t, %v", action, f.TopLevel, err)
		}
	}
}

package jobs

import (
	"encoding/json"
	"time"

	"github.com/reprise-run/reprise/history"
)

// This file has the JSON of filters and changes in the histories of jobs. Open jobs are replayed from it, also by nodes
// of the previous release, so it must stay byte for byte. The types of package history have the form that callers see.

type storedFilter struct {
	Status   []byte
	Name     string
	Version  string
	IDPrefix history.InstanceID
	Tags     map[string]string
	Parent   history.InstanceID
	TopLevel bool `json:",omitempty"`
	WaitsFor string
	Failure  string

	Created, Changed, Completed storedPeriod

	Where   []storedCondition `json:",omitempty"`
	Release string            `json:",omitempty"`
}

type storedPeriod struct{ From, To time.Time }

type storedCondition struct {
	Key      string
	Operator history.TagOperator
	Values   []string
}

type storedChange struct {
	Action    history.Action
	Reason    string         `json:",omitempty"`
	Recursive bool           `json:",omitempty"`
	Event     string         `json:",omitempty"`
	Data      []byte         `json:",omitempty"`
	NewIDs    bool           `json:",omitempty"`
	Undone    history.Undone `json:",omitempty"`
	Guard     *history.Guard `json:",omitempty"`
	Activity  string         `json:",omitempty"`
	// Blobs are those that Data names. The search would miss those that Data itself has in base64.
	Blobs string `json:",omitempty"`
}

type storedJob struct {
	Hub     history.TaskHub
	Filter  storedFilter
	Change  storedChange
	Matched int64
	Caller  string `json:",omitempty"`
}

// MarshalJSON writes the stored form.
func (j Job) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedJob{j.Hub, storeFilter(j.Filter), storeChange(j.Change), j.Matched, j.Caller})
}

// UnmarshalJSON reads the stored form.
func (j *Job) UnmarshalJSON(data []byte) error {
	var s storedJob
	err := json.Unmarshal(data, &s)
	*j = Job{s.Hub, s.Filter.filter(), s.Change.change(), s.Matched, s.Caller}
	return err
}

// FilterJSON returns the stored form of a list's task hub and filter. Cursors have a hash of it, and jobs store cursors.
func FilterJSON(hub history.TaskHub, f history.Filter) ([]byte, error) {
	return json.Marshal(struct {
		Hub    history.TaskHub
		Filter storedFilter
	}{hub, storeFilter(f)})
}

func storeFilter(f history.Filter) storedFilter {
	return storedFilter{
		each(f.Status, func(s history.Status) byte { return byte(s) }), f.Name, f.Version, f.IDPrefix, f.Tags, f.Parent, f.TopLevel,
		f.WaitsFor, f.Failure, storedPeriod(f.Created), storedPeriod(f.Changed), storedPeriod(f.Completed),
		each(f.Where, func(c history.TagCondition) storedCondition { return storedCondition(c) }), f.Release,
	}
}

func (s storedFilter) filter() history.Filter {
	return history.Filter{
		Status: each(s.Status, func(b byte) history.Status { return history.Status(b) }), Name: s.Name, Version: s.Version,
		IDPrefix: s.IDPrefix, Tags: s.Tags, Parent: s.Parent, TopLevel: s.TopLevel, WaitsFor: s.WaitsFor, Failure: s.Failure,
		Created: history.Period(s.Created), Changed: history.Period(s.Changed), Completed: history.Period(s.Completed),
		Where: each(s.Where, func(c storedCondition) history.TagCondition { return history.TagCondition(c) }), Release: s.Release,
	}
}

func storeChange(c history.Change) storedChange {
	return storedChange{c.Action, c.Reason, c.Recursive, c.Event, c.Data, c.NewIDs, c.Undone, c.Guard, c.Activity, string(history.BlobList(c.Data))}
}

func (s storedChange) change() history.Change {
	return history.Change{
		Action: s.Action, Reason: s.Reason, Recursive: s.Recursive, Event: s.Event, Data: s.Data, NewIDs: s.NewIDs,
		Undone: s.Undone, Guard: s.Guard, Activity: s.Activity,
	}
}

func each[From, To any](items []From, convert func(From) To) (all []To) {
	for _, item := range items {
		all = append(all, convert(item))
	}
	return all
}

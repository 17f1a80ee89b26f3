package api

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Subject says what a call is about.
type Subject struct {
	Instance string `json:"instance,omitempty"`
	Node     string `json:"node,omitempty"`
	Job      string `json:"job,omitempty"`
	Schedule string `json:"schedule,omitempty"`
	Queue    string `json:"queue,omitempty"`
	Limiter  string `json:"limiter,omitempty"`
	Blob     string `json:"blob,omitempty"`
	// TaskHub is set if the request names one itself.
	TaskHub string `json:"-"`
	// Change has the other fields of the request as JSON, without payloads.
	Change string `json:"change,omitempty"`
}

// field returns where the subject keeps the field of a request that has this name in JSON; nil if it does not.
func (s *Subject) field(name string) *string {
	return map[string]*string{
		"instanceId": &s.Instance, "entityId": &s.Instance, "token": &s.Instance, "node": &s.Node, "jobId": &s.Job,
		"schedule": &s.Schedule, "queue": &s.Queue, "limiter": &s.Limiter, "blobId": &s.Blob, "taskHub": &s.TaskHub,
	}[name]
}

// SubjectOf returns what a call is about, without the change. A request says so by the names of its fields in JSON:
// instanceId, entityId, token (of an attempt), node, jobId, schedule, queue, limiter, blobId and taskHub. Pass the answer, too, for
// IDs that the node makes.
func SubjectOf(messages ...any) (s Subject) {
	for _, m := range messages {
		for _, f := range textFields(m) {
			if f.name == "token" { // it lets its holder end the attempt, so no log may have it
				token, _ := history.ParseAttemptToken(f.value) // an invalid one is about nothing
				f.value = string(token.Instance)
			}
			if to := s.field(f.name); to != nil && *to == "" {
				*to = f.value
			}
		}
	}
	return s
}

// Name returns the most specific name in the subject.
func (s Subject) Name() string {
	return cmp.Or(s.Instance, s.Job, s.Schedule, s.Queue, s.Limiter, s.Blob, s.Node, s.TaskHub)
}

// Slot returns the slot whose leader knows the subject; 0 if no single leader does.
func (s Subject) Slot(hub history.TaskHub) history.Slot {
	switch {
	case s.Instance != "":
		return history.SlotOf(hub, history.InstanceID(s.Instance))
	case s.Queue != "":
		return history.SlotOf(hub, history.QueueOwner(s.Queue))
	case s.Limiter != "":
		return history.SlotOf(hub, history.LimiterOwner(s.Limiter))
	case history.BlobID(s.Blob).Valid():
		return history.BlobID(s.Blob).Slot()
	}
	return 0
}

type textField struct {
	name, value string
	optional    bool
	orEntity    bool
}

// textFields returns the strings of a struct, and of those that it embeds, with their names in JSON.
func textFields(message any) (all []textField) {
	v := reflect.ValueOf(message)
	if v.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if value, err := v.FieldByIndexErr(f.Index); err == nil && f.Type.Kind() == reflect.String {
			tag := strings.Split(f.Tag.Get("json"), ",")
			all = append(all, textField{tag[0], value.String(), slices.Contains(tag, "omitempty"), f.Tag.Get("or") == "entityId"})
		}
	}
	return all
}

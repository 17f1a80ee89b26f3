package hubsettings

import (
	"reflect"
	"strings"
)

// Setting is a row of [Table].
type Setting struct {
	Name  string // its history.HubField and, with hyphens, its flag
	Field string // in history.HubSettings
	Help  string // of the flag
}

// Table has all settings. Add a new one at the end.
var Table = []Setting{
	{Name: "retain_completed", Field: "Retain.Completed", Help: "for how long completed orchestrations stay"},
	{Name: "retain_failed", Field: "Retain.Failed", Help: "for how long failed orchestrations stay"},
	{Name: "retain_canceled", Field: "Retain.Canceled", Help: "for how long canceled orchestrations stay"},
	{Name: "retain_terminated", Field: "Retain.Terminated", Help: "for how long terminated orchestrations stay"},
	{Name: "archive", Field: "Archive",
		Help: "`directory`, s3://BUCKET/FOLDER or azblob://CONTAINER/FOLDER to which orchestrations are written before retention purges them; \"\": none"},
	{Name: "encrypt_to", Field: "EncryptTo",
		Help: "encrypt the archive for this public `key` of age, or for the keys in this file; can be repeated"},
	{Name: "starts_per_second", Field: "Limits.StartsPerSecond", Help: "how many orchestrations clients may start a second; 0: no limit"},
	{Name: "open_instances", Field: "Limits.OpenInstances", Help: "clients start no more while so many orchestrations have not ended; 0: no limit"},
	{Name: "stored_bytes", Field: "Limits.StoredBytes",
		Help: "clients start no more while histories and entities together have so many bytes, such as 10GiB; 0: no limit"},
	{Name: "concurrent_activities", Field: "Limits.ConcurrentActivities", Help: "how many activities run at the same time, others wait; 0: no limit"},
	{Name: "retain_entities", Field: "Retain.Entities",
		Help: "for how long idle entities stay; then they are deleted with their states, and not archived"},
	{Name: "keep_executions", Field: "KeepExecutions",
		Help: "how many earlier executions an instance keeps when it continues as new, at most 10; 0: none"},
	{Name: "accept_plain", Field: "AcceptPlain",
		Help: "store payloads from callers without the payload key, such as webhooks, although all code of the task hub encrypts"},
}

// In returns the field of the setting in a *history.HubSettings. That package imports this one.
func (s Setting) In(settings any) reflect.Value {
	v := reflect.ValueOf(settings).Elem()
	for name := range strings.SplitSeq(s.Field, ".") {
		v = v.FieldByName(name)
	}
	return v
}

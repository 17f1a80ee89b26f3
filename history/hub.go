package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/hubsettings"
)

// HubSettings are the settings of a task hub. The zero value keeps everything and limits nothing.
type HubSettings struct {
	Retain Retention `json:"retain"`
	// Archive is a directory, or an address of object storage such as s3://BUCKET/FOLDER. Instances are written
	// there before retention purges them. Empty: they are not.
	Archive string    `json:"archive,omitempty"`
	Limits  HubLimits `json:"limits"`
	// Deleted is set while everything in the task hub is being deleted. Clients can start nothing then.
	Deleted bool `json:"deleted,omitempty"`
	// EncryptTo has the public keys of age for which the archive is encrypted, separated by spaces. Empty: it
	// is plain, which needs PlainArchive.
	EncryptTo string `json:"encryptTo,omitempty"`
	// PlainArchive allows a change that gives the task hub an archive without keys, or removes them. It is not stored.
	PlainArchive bool `json:"-"`
	// KeepExecutions is how many earlier executions an instance keeps when it continues as new, up to
	// [MaxKeepExecutions]. 0: their histories are deleted, unless they have a [StepToCheck].
	KeepExecutions int `json:"keepExecutions,omitempty"`
	// AcceptPlain accepts payloads that are not encrypted from callers without a key, although all code encrypts.
	AcceptPlain bool `json:"acceptPlain,omitempty"`
	// Canary has calls of its own. A change of the other settings ignores it.
	Canary Canary `json:"canary,omitzero"`
}

// MarshalJSON writes the form in which nodes store and send the settings. It has a constant without which a node of
// release 0.6 would not protect the runs of Microsoft's SDKs.
func (s HubSettings) MarshalJSON() ([]byte, error) {
	type plain HubSettings
	return json.Marshal(struct {
		plain
		Edition int `json:"edition"`
	}{plain(s), 2})
}

// Retention says for how long ended instances stay, by their status. 0: until somebody purges them.
type Retention struct {
	Completed  time.Duration `json:"completed,omitempty"`
	Failed     time.Duration `json:"failed,omitempty"`
	Canceled   time.Duration `json:"canceled,omitempty"`
	Terminated time.Duration `json:"terminated,omitempty"`
	// Entities is for how long an entity stays after its last operation or lock. Then it is deleted with its state, and
	// not archived. Schedules stay, and so does an entity that is locked, or has waiting or scheduled operations,
	// or failed signals.
	Entities time.Duration `json:"entities,omitempty"`
}

// HubLimits limit what a task hub uses of the whole cluster. 0: no limit.
// What instances do by themselves is never refused, such as starting children.
type HubLimits struct {
	// StartsPerSecond is how many orchestrations clients may start a second.
	StartsPerSecond int `json:"startsPerSecond,omitempty"`
	// OpenInstances is how many orchestrations may be there that have not ended, before clients may
	// start no more.
	OpenInstances int `json:"openInstances,omitempty"`
	// StoredBytes is how large all histories and states of entities may be together, before clients may
	// start no more.
	StoredBytes int64 `json:"storedBytes,omitempty"`
	// ConcurrentActivities is how many activities run at the same time. Others wait.
	ConcurrentActivities int `json:"concurrentActivities,omitempty"`
}

// HubField names one of the settings of a task hub. The public API has the same names.
type HubField string

// The settings that can change alone.
const (
	HubRetainCompleted      HubField = "retain_completed"
	HubRetainFailed         HubField = "retain_failed"
	HubRetainCanceled       HubField = "retain_canceled"
	HubRetainTerminated     HubField = "retain_terminated"
	HubRetainEntities       HubField = "retain_entities"
	HubArchive              HubField = "archive"
	HubEncryptTo            HubField = "encrypt_to"
	HubStartsPerSecond      HubField = "starts_per_second"
	HubOpenInstances        HubField = "open_instances"
	HubStoredBytes          HubField = "stored_bytes"
	HubConcurrentActivities HubField = "concurrent_activities"
	HubKeepExecutions       HubField = "keep_executions"
	HubAcceptPlain          HubField = "accept_plain"
)

// With returns the settings with some fields of others.
func (s HubSettings) With(others HubSettings, fields ...HubField) (HubSettings, error) {
	for _, field := range fields {
		if field == "edition" || field == "park_nondeterministic" { // a client of release 0.6 names them to replace all settings
			continue
		}
		i := slices.IndexFunc(hubsettings.Table, func(row hubsettings.Setting) bool { return row.Name == string(field) })
		if i < 0 {
			return s, fmt.Errorf("task hubs have no setting %.40q", string(field))
		}
		row := hubsettings.Table[i]
		row.In(&s).Set(row.In(&others))
	}
	return s, nil
}

// ExposesArchive reports whether a change from other settings begins to write an archive without keys.
func (s HubSettings) ExposesArchive(before HubSettings) bool {
	return s.Archive != "" && s.EncryptTo == "" && (before.Archive != s.Archive || before.EncryptTo != "")
}

// Losses says in which ways the settings keep less than those before them.
func (s HubSettings) Losses(before HubSettings) (all []string) {
	for _, status := range []Status{Completed, Failed, Canceled, Terminated} {
		if ShorterStay(s.Retain.Of(status), before.Retain.Of(status)) {
			all = append(all, "keep "+strings.ToLower(status.String())+" orchestrations for a shorter time")
		}
	}
	if ShorterStay(s.Retain.Entities, before.Retain.Entities) {
		all = append(all, "keep idle entities for a shorter time")
	}
	if s.KeepExecutions < before.KeepExecutions {
		all = append(all, "keep fewer earlier executions")
	}
	if s.Archive == "" && before.Archive != "" {
		all = append(all, "let retention purge without an archive")
	}
	return all
}

// ShorterStay compares two times of a [Retention], in which 0 is forever.
func ShorterStay(stay, than time.Duration) bool { return stay != 0 && (than == 0 || stay < than) }

// DefaultHubSettings are the settings of task hubs in a new cluster.
func DefaultHubSettings() HubSettings {
	return HubSettings{Retain: Retention{Completed: 7 * 24 * time.Hour}}
}

const (
	// MinRetention and MaxRetention are the shortest and the longest time for which ended instances can
	// stay, if they do not stay for ever.
	MinRetention = time.Second
	MaxRetention = 100 * 365 * 24 * time.Hour
	// MaxKeepExecutions bounds [HubSettings].KeepExecutions. Each turn of an instance writes their list.
	MaxKeepExecutions = 10
	// maxArchiveBytes is the longest path of an archive.
	maxArchiveBytes = 1024
)

// Of returns for how long instances with a status stay. 0: until somebody purges them.
func (r Retention) Of(status Status) time.Duration {
	switch status {
	case Completed:
		return r.Completed
	case Failed:
		return r.Failed
	case Canceled:
		return r.Canceled
	case Terminated:
		return r.Terminated
	}
	return 0
}

// LimitStarts reports whether one of the limits may refuse what clients start.
func (l HubLimits) LimitStarts() bool {
	return l.StartsPerSecond > 0 || l.OpenInstances > 0 || l.StoredBytes > 0
}

// Check says what is wrong with the settings.
func (s HubSettings) Check() error {
	for _, status := range []Status{Completed, Failed, Canceled, Terminated} {
		if d := s.Retain.Of(status); d != 0 && (d < MinRetention || d > MaxRetention) {
			return fmt.Errorf("retention of %v for %s instances; want %v to %v", d, status, MinRetention, MaxRetention)
		}
	}
	switch d := s.Retain.Entities; {
	case d != 0 && (d < MinRetention || d > MaxRetention):
		return fmt.Errorf("retention of %v for idle entities; want %v to %v", d, MinRetention, MaxRetention)
	case s.Limits.StartsPerSecond < 0 || s.Limits.OpenInstances < 0 || s.Limits.StoredBytes < 0 || s.Limits.ConcurrentActivities < 0:
		return errors.New("a limit is negative; 0 is no limit")
	case s.KeepExecutions < 0 || s.KeepExecutions > MaxKeepExecutions:
		return fmt.Errorf("cannot keep %d earlier executions; want 0 to %d", s.KeepExecutions, MaxKeepExecutions)
	case len(s.Archive) > maxArchiveBytes:
		return fmt.Errorf("the path of the archive has %d bytes; at most %d are allowed", len(s.Archive), maxArchiveBytes)
	case s.Archive != "" && !filepath.IsAbs(s.Archive) && !strings.Contains(s.Archive, "://"):
		return fmt.Errorf("archive %q: want an absolute path, because each node has its own working directory", s.Archive)
	}
	return nil
}

package history

import (
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/pack"
)

// TaskOptions say how an activity is attempted, besides its retry policy and its
// timeout. They stand in the TaskScheduled event and in the row of the pending activity.
type TaskOptions struct {
	// HeartbeatTimeout is how long an attempt may run without a heartbeat. 0: no limit.
	HeartbeatTimeout time.Duration
	// ScheduleToStart is how long an attempt may wait until a node begins it. 0: no limit.
	ScheduleToStart time.Duration
	// ScheduleToClose is how long all attempts together may take. 0: no limit.
	ScheduleToClose time.Duration
	// AtMostOnce: the activity is not tried again after an attempt whose outcome is unknown.
	AtMostOnce bool
	// Priority orders the attempts that wait for a free worker. The highest goes first.
	Priority int32
	// FairnessKey groups activities, for example by customer. Within a priority, the groups
	// take turns.
	FairnessKey string
	// Nodes are the labels that a node must have to run the activity.
	Nodes map[string]string
	// Limiter grants a permit for each attempt. Nil: none is needed.
	Limiter *LimiterUse `msgpack:",omitempty"`
	// Envelope: a Durable Task worker gets the input in a JSON object, beside the key and the token of the attempt.
	// Refused, if it is set, is the outcome of the call, which has no attempt. Only the calls of such workers have
	// these two.
	Envelope bool     `msgpack:",omitempty" json:",omitempty"`
	Refused  *Failure `msgpack:",omitempty" json:",omitempty"`
	// Caller is the [Episode].Release that has called the activity, if that matters. Only a leader sets it, for its
	// dispatcher. It is no part of an event.
	Caller uint64 `msgpack:"-" json:"-"`
	// Home names that release for each call on a Go worker, except under old rules. It is no part of an event either.
	Home string `msgpack:"-" json:"-"`
}

// Bounds of task options.
const (
	MaxFairnessKeyBytes = 128
	MaxNodeLabels       = 32 // that a node has
	MaxDemandedLabels   = 8  // that an activity asks for
	MaxLabelBytes       = 64 // of a key, and of a value
)

// MaxProgressBytes bounds what a heartbeat saves.
const MaxProgressBytes = 64 << 10

// Validate reports which option is out of its bounds.
func (o *TaskOptions) Validate() error {
	if o == nil {
		return nil
	}
	if o.HeartbeatTimeout < 0 || o.ScheduleToStart < 0 || o.ScheduleToClose < 0 {
		return errors.New("a time limit of the activity is negative")
	}
	if len(o.FairnessKey) > MaxFairnessKeyBytes || !utf8.ValidString(o.FairnessKey) {
		return fmt.Errorf("fairness key %.32q… of %d bytes: UTF-8 of at most %d bytes is allowed", o.FairnessKey, len(o.FairnessKey), MaxFairnessKeyBytes)
	}
	if len(o.Nodes) > MaxDemandedLabels {
		return fmt.Errorf("an activity demands %d labels of a node; at most %d are allowed", len(o.Nodes), MaxDemandedLabels)
	}
	return errors.Join(ValidateLabels(o.Nodes), o.Limiter.Validate())
}

// ValidateLabels reports why a node cannot have these labels.
func ValidateLabels(labels map[string]string) error {
	if len(labels) > MaxNodeLabels {
		return fmt.Errorf("%d labels of a node; at most %d are allowed", len(labels), MaxNodeLabels)
	}
	for k, v := range labels {
		for _, text := range []string{k, v} {
			if len(text) > MaxLabelBytes || !utf8.ValidString(text) {
				return fmt.Errorf("node label %.32q=%.32q: at most %d bytes of UTF-8 on either side are allowed", k, v, MaxLabelBytes)
			}
		}
		if k == "" || strings.ContainsAny(k, "=,") || strings.Contains(v, ",") {
			return fmt.Errorf("node label %q=%q: a key must not be empty, and must not contain = or a comma; a value must not contain a comma", k, v)
		}
	}
	return nil
}

// DescribeLabels returns labels as text, sorted by key: "a=1,b=2".
func DescribeLabels(labels map[string]string) string {
	all := make([]string, 0, len(labels))
	for k, v := range labels {
		all = append(all, k+"="+v)
	}
	sort.Strings(all)
	return strings.Join(all, ",")
}

func (o *TaskOptions) fields(c *pack.Codec) {
	c.Array(pack.Count(7, o.Limiter != nil, o.Envelope, o.Refused != nil), 7, 8, 9, 10)
	pack.Number(c, &o.HeartbeatTimeout)
	pack.Number(c, &o.ScheduleToStart)
	pack.Number(c, &o.ScheduleToClose)
	c.Bool(&o.AtMostOnce)
	pack.Number(c, &o.Priority)
	pack.Text(c, &o.FairnessKey)
	tagsField(c, &o.Nodes)
	pointer(c, &o.Limiter)
	c.Bool(&o.Envelope)
	pointer(c, &o.Refused)
}

func (o *TaskOptions) describe(l *line) {
	if o == nil {
		return
	}
	l.duration("heartbeat", o.HeartbeatTimeout)
	l.duration("schedule-to-start", o.ScheduleToStart)
	l.duration("schedule-to-close", o.ScheduleToClose)
	l.flag("at-most-once", o.AtMostOnce)
	if o.Priority != 0 {
		l.number("priority", int(o.Priority))
	}
	l.quoted("fairness", o.FairnessKey).quoted("nodes", DescribeLabels(o.Nodes))
	o.Limiter.describe(l)
	l.flag("envelope", o.Envelope)
	l.flag("refused", o.Refused != nil)
}

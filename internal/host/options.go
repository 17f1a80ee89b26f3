package host

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/parse"
)

// options has those of all kinds of targets. A pointer is nil if its option is not given.
type options struct {
	Retry            *retrySpec   `json:"retry"`
	Timeout          *span        `json:"timeout"`
	HeartbeatTimeout *span        `json:"heartbeatTimeout"`
	ScheduleToStart  *span        `json:"scheduleToStart"`
	ScheduleToClose  *span        `json:"scheduleToClose"`
	AtMostOnce       bool         `json:"atMostOnce"`
	NoEffect         bool         `json:"noEffect"`
	Local            bool         `json:"local"`
	Limiter          *limiterSpec `json:"limiter"`
	LimiterKey       string       `json:"limiterKey"`
	Cost             *int64       `json:"cost"`
	Priority         int32        `json:"priority"`
	FairnessKey      string       `json:"fairnessKey"`
	Labels           labels       `json:"labels"`

	ID               *reprise.InstanceID `json:"id"`
	Tags             map[string]string   `json:"tags"`
	Queue            *queueSpec          `json:"queue"`
	QueueKey         string              `json:"queueKey"`
	ReplaceCompleted bool                `json:"replaceCompleted"`
}

// readOptions refuses all options but those that are allowed for this kind of target.
func (t target) readOptions(kind string, allowed ...string) (o options, _ error) {
	var given map[string]json.RawMessage
	if err := decodeStrictly(t.Options, &given); err != nil {
		return o, fmt.Errorf("options: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(allowed, name) && !isAbsent(given[name]) {
			return o, fmt.Errorf("%s has no option %q; it has %s", kind, name, strings.Join(allowed, ", "))
		}
	}
	if err := decodeStrictly(t.Options, &o); err != nil {
		return o, fmt.Errorf("options: %w", err)
	}
	return o, nil
}

// activityOptions checks the names and types of the options. Package reprise checks their values at the call.
func (t target) activityOptions() ([]reprise.ActivityOption, error) {
	o, err := t.readOptions("an activity", "retry", "timeout", "heartbeatTimeout", "scheduleToStart", "scheduleToClose",
		"atMostOnce", "noEffect", "local", "limiter", "limiterKey", "cost", "priority", "fairnessKey", "labels")
	if err != nil {
		return nil, err
	}
	var all []reprise.ActivityOption
	if o.Retry != nil {
		retries, err := o.Retry.retries()
		if err != nil {
			return nil, err
		}
		all = append(all, retries)
	}
	if o.Limiter != nil {
		all = append(all, reprise.Uses(o.Limiter.limiter()))
	}
	if o.Cost != nil {
		all = append(all, reprise.Cost(*o.Cost))
	}
	all = appendIf[reprise.ActivityOption](all, o.Timeout != nil, reprise.Timeout(o.Timeout.get()))
	all = appendIf(all, o.HeartbeatTimeout != nil, reprise.HeartbeatTimeout(o.HeartbeatTimeout.get()))
	all = appendIf(all, o.ScheduleToStart != nil, reprise.ScheduleToStart(o.ScheduleToStart.get()))
	all = appendIf(all, o.ScheduleToClose != nil, reprise.ScheduleToClose(o.ScheduleToClose.get()))
	all = appendIf(all, o.AtMostOnce, reprise.AtMostOnce())
	all = appendIf(all, o.NoEffect, reprise.NoEffect())
	all = appendIf(all, o.Local, reprise.Local())
	all = appendIf(all, o.LimiterKey != "", reprise.LimiterKey(o.LimiterKey))
	all = appendIf[reprise.ActivityOption](all, o.Priority != 0, reprise.Priority(o.Priority))
	all = appendIf(all, o.FairnessKey != "", reprise.FairnessKey(o.FairnessKey))
	return appendIf(all, len(o.Labels) > 0, reprise.OnNodes(o.Labels...)), nil
}

// childOptions is [target.activityOptions] for an orchestrator. They include its version.
func (t target) childOptions() ([]reprise.ChildOption, error) {
	o, err := t.readOptions("an orchestrator", "retry", "timeout", "priority", "id", "tags", "queue", "queueKey", "replaceCompleted")
	if err != nil {
		return nil, err
	}
	var all []reprise.ChildOption
	if o.Retry != nil {
		retries, err := o.Retry.retries()
		if err != nil {
			return nil, err
		}
		all = append(all, retries)
	}
	if o.ID != nil {
		all = append(all, reprise.ChildID(*o.ID))
	}
	if o.Queue != nil {
		q, err := o.Queue.queue()
		if err != nil {
			return nil, err
		}
		all = append(all, reprise.InQueue(q, o.QueueKey))
	} else if o.QueueKey != "" {
		return nil, errKeyWithoutQueue
	}
	all = appendIf[reprise.ChildOption](all, o.Timeout != nil, reprise.Timeout(o.Timeout.get()))
	all = appendIf[reprise.ChildOption](all, o.Priority != 0, reprise.Priority(o.Priority))
	all = appendIf(all, len(o.Tags) > 0, reprise.ChildTags(o.Tags))
	all = appendIf(all, o.ReplaceCompleted, reprise.ReplaceCompleted())
	return appendIf(all, t.Version != "", reprise.ChildVersion(t.Version)), nil
}

var errKeyWithoutQueue = errors.New(`the option "queueKey" needs the option "queue"`)

// operationOptions is [target.activityOptions] for an operation of an entity.
func (t target) operationOptions() ([]reprise.OperationOption, error) {
	o, err := t.readOptions("an operation", "retry")
	if err != nil || o.Retry == nil {
		return nil, err
	}
	retries, err := o.Retry.retries()
	return []reprise.OperationOption{retries}, err
}

type retrySpec struct {
	Attempts    *int     `json:"attempts"`
	Forever     bool     `json:"forever"`
	First       *span    `json:"first"`
	Backoff     *float64 `json:"backoff"`
	MaxInterval *span    `json:"maxInterval"`
	Total       *span    `json:"total"`
	Jitter      *float64 `json:"jitter"`
	NotOn       []string `json:"notOn"`
}

func (r *retrySpec) retries() (reprise.Retries, error) {
	if r.Forever == (r.Attempts != nil) {
		return reprise.Retries{}, errors.New(`the option "retry" needs either "attempts" or "forever"`)
	}
	first := time.Second
	if r.First != nil {
		first = r.First.get()
	}
	var opts []reprise.RetryOption
	if r.Backoff != nil {
		opts = append(opts, reprise.Backoff(*r.Backoff))
	}
	if r.Jitter != nil {
		opts = append(opts, reprise.Jitter(*r.Jitter))
	}
	opts = appendIf(opts, r.MaxInterval != nil, reprise.MaxInterval(r.MaxInterval.get()))
	opts = appendIf(opts, r.Total != nil, reprise.TotalTime(r.Total.get()))
	for _, code := range r.NotOn {
		opts = append(opts, reprise.NotOn(reprise.NewError(code, "")))
	}
	if r.Forever {
		return reprise.RetryForever(first, opts...), nil
	}
	return reprise.Retry(*r.Attempts, first, opts...), nil
}

type rateSpec struct {
	Count int64 `json:"count"`
	Per   span  `json:"per"`
}

type limiterSpec struct {
	Name  string    `json:"name"`
	Calls *rateSpec `json:"calls"`
	Units *rateSpec `json:"units"`
	Burst int       `json:"burst"`
}

func (l *limiterSpec) limiter() reprise.Limiter {
	opts := []reprise.LimiterOption{reprise.Burst(l.Burst)}
	if l.Calls != nil {
		opts = append(opts, reprise.AtMost(int(l.Calls.Count), l.Calls.Per.get()))
	}
	if l.Units != nil {
		opts = append(opts, reprise.Units(l.Units.Count, l.Units.Per.get()))
	}
	return reprise.NewLimiter(l.Name, opts...)
}

type queueSpec struct {
	Name             string `json:"name"`
	PerKey           *int   `json:"perKey"`
	InAll            *int   `json:"inAll"`
	MaxWaiting       *int   `json:"maxWaiting"`
	WhenFull         string `json:"whenFull"`
	FreeWhileWaiting bool   `json:"freeWhileWaiting"`
}

func (s *queueSpec) queue() (reprise.Queue, error) {
	opts := appendIf(nil, s.FreeWhileWaiting, reprise.FreeWhileWaiting())
	if s.PerKey != nil {
		opts = append(opts, reprise.PerKey(*s.PerKey))
	}
	if s.InAll != nil {
		opts = append(opts, reprise.InAll(*s.InAll))
	}
	if s.MaxWaiting != nil {
		opts = append(opts, reprise.MaxWaiting(*s.MaxWaiting))
	}
	switch s.WhenFull {
	case "":
	case "refuse":
		opts = append(opts, reprise.RefuseWhenFull())
	case "cancelOldest":
		opts = append(opts, reprise.CancelOldest())
	case "cancelWithoutPlace":
		opts = append(opts, reprise.CancelWithoutPlace())
	default:
		return reprise.Queue{}, fmt.Errorf(`queue %q: "whenFull" is %q; it must be "refuse", "cancelOldest" or "cancelWithoutPlace"`, s.Name, s.WhenFull)
	}
	q := reprise.NewQueue(s.Name, opts...)
	return q, q.Err()
}

// labels are texts of the form key=value. The guest sends an object, or an array of such texts.
type labels []string

// UnmarshalJSON implements [json.Unmarshaler].
func (l *labels) UnmarshalJSON(data []byte) error {
	var byKey map[string]string
	if json.Unmarshal(data, &byKey) == nil {
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			*l = append(*l, key+"="+byKey[key])
		}
	} else if json.Unmarshal(data, (*[]string)(l)) != nil {
		return errors.New("labels must map names to texts")
	}
	return nil
}

// span is a [duration] that has been read.
type span time.Duration

// UnmarshalJSON implements [json.Unmarshaler].
func (s *span) UnmarshalJSON(data []byte) error {
	d, err := parseDuration(data)
	*s = span(d)
	return err
}

// get returns 0 for nil.
func (s *span) get() time.Duration {
	if s == nil {
		return 0
	}
	return time.Duration(*s)
}

// parseDuration returns 0 if there is none. The result may be negative.
func parseDuration(d duration) (time.Duration, error) {
	var text string
	var milliseconds float64
	switch {
	case isAbsent(d):
		return 0, nil
	case json.Unmarshal(d, &text) == nil:
		return parse.Duration(text)
	case json.Unmarshal(d, &milliseconds) != nil:
		return 0, fmt.Errorf(`%.64s is not a duration; give a number of milliseconds, or a text such as "30s"`, d)
	case math.Abs(milliseconds) >= math.MaxInt64/1e6:
		return 0, fmt.Errorf("%.64s ms is too long; a duration has at most 292 years", d)
	}
	whole, fraction := math.Modf(milliseconds) // their product with a million could lose digits
	return time.Duration(whole)*time.Millisecond + time.Duration(math.Round(fraction*1e6)), nil
}

func isAbsent(value json.RawMessage) bool {
	return len(value) == 0 || bytes.Equal(value, []byte("null"))
}

// decodeStrictly refuses unknown fields. Its errors name the field, and no type of Go.
func decodeStrictly(data json.RawMessage, into any) error {
	if isAbsent(data) {
		return nil
	}
	err := jsonv2.Unmarshal(data, into, jsonv2.RejectUnknownMembers(true), jsontext.AllowInvalidUTF8(true))
	wrong, ok := errors.AsType[*jsonv2.SemanticError](err)
	if !ok {
		return err
	}
	field := strings.Join(slices.Collect(wrong.JSONPointer.Tokens()), ".")
	switch {
	case errors.Is(err, jsonv2.ErrUnknownName):
		return fmt.Errorf("%q is unknown", field)
	case field == "":
		return errors.New("an object is needed")
	case wrong.Err != nil && (wrong.GoType == nil || reflect.PointerTo(wrong.GoType).Implements(reflect.TypeFor[json.Unmarshaler]())):
		return fmt.Errorf("%q: %w", field, wrong.Err)
	}
	return fmt.Errorf("%q must be %s", field, formOf(wrong.GoType))
}

func formOf(t reflect.Type) string {
	if t == nil {
		return "of another type"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		return "a text"
	case reflect.Float64:
		return "a number"
	case reflect.Slice:
		return "a list"
	case reflect.Map, reflect.Struct:
		return "an object"
	}
	return "a whole number in range"
}

func appendIf[T any](all []T, given bool, one T) []T {
	if given {
		return append(all, one)
	}
	return all
}

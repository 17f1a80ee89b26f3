package tasktags

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/parse"
)

// prefix begins the names of all tags of this package.
const prefix = "reprise."

// options are what the tags of a call set.
type options struct {
	history.TaskOptions
	timeout time.Duration
	retry   history.RetryPolicy
	use     history.LimiterUse
}

// option is a tag that sets one. Names are without the prefix.
type option struct {
	name  string
	needs string // without this tag it would have no effect
	set   func(o *options, text string) error
}

// known is the order in which tags are read. The options are checked after each, so an error is that of the last one.
var known = []option{
	{"timeout", "", func(o *options, s string) error { return setLimit(&o.timeout, s) }},
	{"heartbeat-timeout", "", func(o *options, s string) error { return setLimit(&o.HeartbeatTimeout, s) }},
	{"schedule-to-start", "", func(o *options, s string) error { return setLimit(&o.ScheduleToStart, s) }},
	{"schedule-to-close", "", func(o *options, s string) error { return setLimit(&o.ScheduleToClose, s) }},
	{"attempts", "", (*options).setAttempts},
	{"backoff", "attempts", func(o *options, s string) error { return setLimit(&o.retry.First, s) }},
	{"max-backoff", "attempts", func(o *options, s string) error { return setLimit(&o.retry.MaxInterval, s) }},
	{"limiter", "", func(o *options, s string) error { o.use.Limiter, o.Limiter = s, &o.use; return nil }},
	{"limiter-key", "limiter", func(o *options, s string) error { o.use.Key = s; return nil }},
	{"at-most", "limiter", func(o *options, s string) (err error) { o.use.Rates.Calls, err = history.ParseQuota(s); return err }},
	{"burst", "at-most", func(o *options, s string) (err error) { o.use.Rates.Burst, err = parse.Int[int64](s); return err }},
	{"units", "limiter", func(o *options, s string) (err error) { o.use.Rates.Units, err = history.ParseQuota(s); return err }},
	{"cost", "limiter", (*options).setCost},
	{"priority", "", func(o *options, s string) (err error) { o.Priority, err = parse.Int[int32](s); return err }},
	{"fairness-key", "", func(o *options, s string) error { o.FairnessKey = s; return nil }},
	{"labels", "", (*options).setLabels},
	{"at-most-once", "", func(o *options, s string) (err error) { o.AtMostOnce, err = parse.Bool(s); return err }},
	{"envelope", "", func(o *options, s string) (err error) { o.Envelope, err = parse.Bool(s); return err }},
}

// setOptions sets the options of a call from its tags. A wrong tag refuses the call. It returns the name of a tag
// that has the prefix and no meaning, if there is one and strict is not set.
func setOptions(call *history.TaskScheduled, strict bool) (unknown string) {
	if len(call.Tags) == 0 {
		return ""
	}
	o := options{retry: history.RetryPolicy{First: time.Second, Backoff: 2}, use: history.LimiterUse{Cost: 1}}
	unknown, err := checkNames(call.Tags)
	if unknown != "" && strict {
		unknown, err = "", fmt.Errorf("tag %.64q is unknown; correct it, or give a tag of your own another prefix", unknown)
	}
	if err == nil {
		err = o.read(call.Tags)
	}
	if err != nil {
		call.Options = &history.TaskOptions{Refused: decision.Invalid(fmt.Errorf("call activity %.64q: %w", call.Name, err))}
		return unknown
	}
	if call.Timeout = o.timeout; o.retry.MaxAttempts > 0 {
		call.Retry = &o.retry
	}
	if !reflect.ValueOf(o.TaskOptions).IsZero() {
		call.Options = &o.TaskOptions
	}
	return unknown
}

// checkNames refuses the tags that only the server sets, and other spellings of options. These would be ignored,
// and the activity would run without its limit.
func checkNames(tags map[string]string) (unknown string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		if slices.Contains(given, name) {
			return "", fmt.Errorf("tag %s: the server sets it for each attempt; remove it from the call", name)
		}
		if !strings.HasPrefix(strings.ToLower(name), prefix) || decision.IsSagaTag(name) || name == editionTag {
			continue
		}
		i := slices.IndexFunc(known, func(o option) bool { return letters(o.name) == letters(name[len(prefix):]) })
		if i < 0 {
			unknown = name
		} else if right := prefix + known[i].name; name != right {
			return "", fmt.Errorf("tag %.64q: write %s", name, right)
		}
	}
	return unknown, nil
}

var separators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

// letters returns what the spellings of a name have in common.
func letters(name string) string { return strings.ToLower(separators.Replace(name)) }

func (o *options) read(tags map[string]string) error {
	for _, tag := range known {
		text, ok := tags[prefix+tag.name]
		if !ok {
			continue
		}
		if _, ok := tags[prefix+tag.needs]; !ok && tag.needs != "" {
			return fmt.Errorf("tag %s: it needs the tag %s", prefix+tag.name, prefix+tag.needs)
		}
		err := tag.set(o, text)
		if err == nil {
			err = o.Validate()
		}
		if err != nil {
			return fmt.Errorf("tag %s: %w", prefix+tag.name, err)
		}
	}
	return nil
}

func setLimit(d *time.Duration, text string) (err error) {
	if *d, err = parse.Duration(text); err == nil && *d <= 0 {
		err = fmt.Errorf("%.40q is not above 0", text)
	}
	return err
}

func (o *options) setAttempts(text string) error {
	n, err := parse.Int[int32](text)
	if o.retry.MaxAttempts = int(n); err == nil && n < 1 {
		err = errors.New("there must be at least 1 attempt")
	}
	return err
}

func (o *options) setCost(text string) (err error) {
	o.use.Cost, err = parse.Int[int64](text)
	if units := o.use.Rates.Units; err == nil && units.Amount > 0 && o.use.Cost > units.Amount {
		err = fmt.Errorf("a cost of %d units, but limiter %q has only %d in %v", o.use.Cost, o.use.Limiter, units.Amount, units.Window)
	}
	return err
}

func (o *options) setLabels(text string) error {
	o.Nodes = make(map[string]string)
	for _, label := range parse.List(text) {
		k, v, ok := strings.Cut(label, "=")
		if _, twice := o.Nodes[k]; !ok || twice {
			return fmt.Errorf("label %.40q: want key=value, each key once", label)
		}
		o.Nodes[k] = v
	}
	if len(o.Nodes) == 0 {
		return errors.New("it has no label; write them as gpu=a100,zone=b")
	}
	return nil
}

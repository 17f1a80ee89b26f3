package tasktags

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/decision"
)

// tagged returns a call with tags, which are given as "name=value" without the prefix.
func tagged(tags string) (call *history.TaskScheduled, unknown string) {
	call = &history.TaskScheduled{Name: "ask", Tags: map[string]string{}}
	for tag := range strings.FieldsSeq(tags) {
		name, value, _ := strings.Cut(tag, "=")
		call.Tags[prefix+name] = value
	}
	return call, new(Calls).Complete(call, 1, 1)
}

func TestTagsSetAllOptions(t *testing.T) {
	got, unknown := tagged(`timeout=30s heartbeat-timeout=5s schedule-to-start=1m schedule-to-close=1d attempts=8 backoff=2s max-backoff=1m
		limiter=model limiter-key=acme at-most=100/1m burst=5 units=9000/1h cost=40 priority=-2 fairness-key=team labels=gpu=a100,zone=b
		at-most-once=true envelope=true colour=red`)
	want := &history.TaskScheduled{
		Name: "ask", Tags: got.Tags, Timeout: 30 * time.Second,
		Retry: &history.RetryPolicy{MaxAttempts: 8, First: 2 * time.Second, Backoff: 2, MaxInterval: time.Minute},
		Options: &history.TaskOptions{
			HeartbeatTimeout: 5 * time.Second, ScheduleToStart: time.Minute, ScheduleToClose: 24 * time.Hour, AtMostOnce: true, Priority: -2,
			FairnessKey: "team", Nodes: map[string]string{"gpu": "a100", "zone": "b"}, Envelope: true,
			Limiter: &history.LimiterUse{Limiter: "model", Key: "acme", Cost: 40, Rates: history.Rates{
				Calls: history.Quota{Amount: 100, Window: time.Minute}, Units: history.Quota{Amount: 9000, Window: time.Hour}, Burst: 5,
			}},
		},
	}
	if !reflect.DeepEqual(got, want) || unknown != "reprise.colour" {
		t.Errorf("got %+v with %+v; unknown: %q", got, got.Options, unknown)
	}
	if plain, _ := tagged("envelope=false"); plain.Options != nil || plain.Retry != nil {
		t.Errorf("without options: %+v", plain)
	}
}

func TestUnknownTagIsRefusedInNewRuns(t *testing.T) {
	call := &history.TaskScheduled{Name: "ask", Tags: map[string]string{"reprise.timout": "1s", "team": "a", decision.StepTag: "1"}}
	(&Calls{RefusesTags: true}).Complete(call, 1, 1)
	if f := decision.Refusal(call); f == nil || !strings.Contains(f.Message, `tag "reprise.timout" is unknown`) {
		t.Errorf("got %+v", f)
	}
}

func TestWrongTagIsNamed(t *testing.T) {
	for tags, want := range map[string]string{
		"timeout=30":                     "tag reprise.timeout: ",
		"timeout=0s":                     `tag reprise.timeout: "0s" is not above 0`,
		"attempts=0":                     "tag reprise.attempts: there must be at least 1",
		"attempts=3 backoff=-1s":         "tag reprise.backoff: ",
		"backoff=1s":                     "tag reprise.backoff: it needs the tag reprise.attempts",
		"at-most=1/1s":                   "tag reprise.at-most: it needs the tag reprise.limiter",
		"limiter= at-most=1/1s":          "tag reprise.limiter: ",
		"limiter=a at-most=100":          "tag reprise.at-most: ",
		"limiter=a at-most=1/1s burst=2": "tag reprise.burst: a burst of 2",
		"limiter=a cost=-1":              "tag reprise.cost: ",
		"limiter=a units=5/1s cost=6":    "tag reprise.cost: a cost of 6 units",
		"priority=99999999999":           "tag reprise.priority: ",
		"labels=gpu":                     "tag reprise.labels: ",
		"labels=,":                       "tag reprise.labels: it has no label",
		"envelope=maybe":                 "tag reprise.envelope: ",
		"atMostOnce=true":                `tag "reprise.atMostOnce": write reprise.at-most-once`,
		"key=mine":                       "tag reprise.key: the server sets it",
		"fairness-key=" + strings.Repeat("x", 200): "tag reprise.fairness-key: ",
	} {
		call, _ := tagged(tags)
		if f := decision.Refusal(call); f == nil || !f.NonRetriable || !strings.Contains(f.Message, want) {
			t.Errorf("%s: %+v, want %q", tags, f, want)
		}
	}
}

// Whatever a tag says, the call is valid or refused, and is stored as it is.
func FuzzTags(f *testing.F) {
	for _, o := range known {
		f.Add(o.name, "1")
		f.Add(o.name, "1s")
	}
	f.Fuzz(func(t *testing.T, name, value string) {
		call, _ := tagged("attempts=2 limiter=a at-most=2/1s " + name + "=" + value)
		if err := decision.Check(call); err != nil {
			t.Fatal(err)
		}
		events, err := history.DecodeEvents(history.EncodeEvents([]history.Event{{ID: 1, Body: call}}))
		if err != nil || !reflect.DeepEqual(events[0].Body.(*history.TaskScheduled).Options, call.Options) {
			t.Errorf("%+v is read as %+v, %v", call.Options, events, err)
		}
	})
}

func TestEnvelope(t *testing.T) {
	for _, c := range []struct {
		input, progress string
		dotnet          bool
		want            string // input and progress, or the error
	}{
		{"", "", false, "null null"},
		{`{"n": 12345678901234567890, "s": "<ë>"}`, "7", false, `{"n": 12345678901234567890, "s": "<ë>"} 7`},
		{"[1]", "", false, "[1] null"},
		{"[[1,2]]", "", true, "[1,2] null"},
		{"[]", "", true, "null null"},
		{"[1,2]", "", true, "[1,2] null"}, // another SDK has called
		{"NaN", "", false, `tag reprise.envelope: the input of activity "ask" is not JSON`},
		{`1,"key":"mine"`, "", false, `tag reprise.envelope: the input of activity "ask" is not JSON`},
		{"1", "\"\xff\"", false, `tag reprise.envelope: the saved progress of activity "ask" is not JSON`},
	} {
		task := &contract.ActivityTask{Name: "ask", Key: `hub/"id"/x/1`, Number: 2, Input: []byte(c.input), Progress: []byte(c.progress)}
		data, err := Envelope(task, c.dotnet)
		if err != nil {
			if err.Error() != c.want {
				t.Errorf("%s: %v", c.input, err)
			}
			continue
		}
		var got struct {
			Input, Progress json.RawMessage
			Key, Token      string
			Attempt         int
		}
		err = json.Unmarshal(data, &got)
		if err != nil || string(got.Input)+" "+string(got.Progress) != c.want || got.Key != task.Key || got.Attempt != 2 || got.Token != OfAttempt(task)[tokenTag] {
			t.Errorf("%s: %s, %v", c.input, data, err)
		}
	}
}

func TestCallerCannotSetWhatAnAttemptGets(t *testing.T) {
	task := &contract.ActivityTask{Key: "real", Number: 1, Tags: map[string]string{keyTag: "mine", progressTag: "9", "team": "a"}}
	want := map[string]string{keyTag: "real", attemptTag: "1", tokenTag: tokenOf(task.Attempt), "team": "a"}
	if got := OfAttempt(task); !reflect.DeepEqual(got, want) || task.Tags[keyTag] != "mine" {
		t.Errorf("the attempt gets %v, and the call has %v", got, task.Tags)
	}
}

func TestReservedFailures(t *testing.T) {
	for _, c := range []struct {
		typ, message string
		final        bool
		wait, hold   time.Duration
	}{
		{"RepriseDoNotRetry", "no", true, 0, 0},
		{"shop.Errors$RepriseDoNotRetry", "", true, 0, 0},
		{"MyRepriseDoNotRetry", "", false, 0, 0},
		{"Shop.Errors+RepriseRetryAfter", "1.5s: busy: later", false, 1500 * time.Millisecond, 0},
		{"errors.RepriseHoldLimiter", "2m", false, 2 * time.Minute, 2 * time.Minute},
		{"RepriseRetryAfter", "0s", false, 0, 0},
		{"Error", "30s: busy", false, 0, 0},
	} {
		f := Marked(&history.Failure{Type: c.typ, Message: c.message})
		if f.NonRetriable != c.final || f.RetryAfter() != c.wait || f.HoldAll() != c.hold || f.Type != c.typ || f.Message != c.message {
			t.Errorf("%s: %+v", c.typ, f)
		}
	}
	if f := Marked(&history.Failure{Type: retryAfter, Message: "busy"}); f.RetryAfter() != 0 || !strings.Contains(f.Message, "must begin with a duration") {
		t.Errorf("without a duration: %+v", f)
	}
}

func TestUnknownOutcomeOfAnAttempt(t *testing.T) {
	for typ, want := range map[string]bool{"shop.RepriseOutcomeUnknown": true, "AttemptCanceled": true, "Error": false} {
		cause := []*history.Failure{{Type: typ}}
		for _, f := range []*history.Failure{cause[0], {Type: doNotRetry, Inner: cause}, {Type: retryAfter, Message: "1s: busy", Inner: cause}} {
			if got := Marked(f).MayHaveActed; got != want {
				t.Errorf("%s in %s: may have acted: %t, want %t", typ, f.Type, got, want)
			}
		}
	}
}

package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestDurationsAreMillisecondsOrTexts(t *testing.T) {
	for text, want := range map[string]time.Duration{
		``: 0, `null`: 0, `1500`: 1500 * time.Millisecond, `0.25`: 250 * time.Microsecond, `-1`: -time.Millisecond,
		`"3d"`: 72 * time.Hour, `8640000000001`: 2400000*time.Hour + time.Millisecond,
	} {
		if got, err := parseDuration(duration(text)); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{`"soon"`, `"30"`, `true`, `{}`, `1e30`} {
		if got, err := parseDuration(duration(text)); err == nil {
			t.Errorf("%s: got %v", text, got)
		}
	}
}

func TestAWrongOptionIsNamed(t *testing.T) {
	errOf := map[string]func(target) error{
		"activity":  func(t target) error { _, err := t.activityOptions(); return err },
		"child":     func(t target) error { _, err := t.childOptions(); return err },
		"operation": func(t target) error { _, err := t.operationOptions(); return err },
	}
	for _, c := range []struct{ kind, options, want string }{
		{"activity", `{"timeOut": 5}`, `an activity has no option "timeOut"`},
		{"activity", `{"id": "x"}`, `an activity has no option "id"`},
		{"child", `{"local": true}`, `an orchestrator has no option "local"`},
		{"operation", `{"timeout": 5}`, `an operation has no option "timeout"`},
		{"activity", `{"retry": {"attempts": 2, "delay": 1}}`, `"retry.delay" is unknown`},
		{"activity", `{"retry": {"attempts": "2"}}`, `"retry.attempts" must be a whole number`},
		{"activity", `{"retry": {"attempts": 2.5}}`, `"retry.attempts" must be a whole number`},
		{"activity", `{"retry": {}}`, `needs either "attempts" or "forever"`},
		{"activity", `{"timeout": "soon"}`, `"timeout": "soon" is not a duration`},
		{"activity", `{"local": "false"}`, `"local" must be true or false`},
		{"activity", `[]`, `an object is needed`},
		{"child", `{"queueKey": "k"}`, `needs the option "queue"`},
		{"child", `{"queue": {"name": "q", "perKey": 0}}`, `PerKey is 0`},
		{"child", `{"queue": {"name": "q", "whenFull": "drop"}}`, `"whenFull" is "drop"`},
	} {
		if err := errOf[c.kind](target{Options: json.RawMessage(c.options)}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %s: got %v; want %s", c.kind, c.options, err, c.want)
		}
	}
}

type cardDeclined struct {
	Reason string `json:"reason"`
}

func (*cardDeclined) Error() string     { return "declined" }
func (*cardDeclined) ErrorCode() string { return "card.declined" }

func TestAFailureKeepsItsCodeDataAndMarksInAHistory(t *testing.T) {
	sent := &failure{Message: "charge", RetryAfter: duration(`"1m"`), Cause: &failure{Message: "no", Code: "card.declined", Data: json.RawMessage(`{"reason":"stolen"}`)}}
	recorded := reprise.FailureOf(reprise.JSON, sent.asError(nil))
	if got := recorded.RetryAfter(); got != time.Minute {
		t.Errorf("it asks to wait for %v", got)
	}
	err := reprise.ErrorOf(reprise.JSON, recorded)
	if got, ok := errors.AsType[*cardDeclined](err); !ok || got.Reason != "stolen" || !errors.Is(err, reprise.NewError("card.declined", "")) {
		t.Errorf("Go finds %+v in %v", got, err)
	}
	back := failureOf(fmt.Errorf("%w: %w", reprise.ErrOutcomeUnknown, err))
	if back.Code != "card.declined" || string(back.Data) != `{"reason":"stolen"}` || !slices.Equal(back.Codes, []string{"reprise.outcome_unknown", "card.declined"}) {
		t.Errorf("the guest gets %+v", back)
	}
}

func TestAFailureOfTheClusterHasACode(t *testing.T) {
	got := failureOf(reprise.ErrorOf(reprise.JSON, &history.Failure{Type: history.FailureTimeout, Message: "late", MayHaveActed: true}))
	if got.Code != "reprise.timeout" || !slices.Equal(got.Codes, []string{"reprise.timeout", "reprise.outcome_unknown"}) {
		t.Errorf("got %+v", got)
	}
}

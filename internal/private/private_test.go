package private

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestLogsNameTheProblemWithoutItsPayload(t *testing.T) {
	step := func(name string) string {
		return history.Describe(history.Event{ID: 1, Body: &history.TaskScheduled{Name: name, Input: history.Payload(`"VISA"`)}})
	}
	mismatch := &history.NondeterminismError{Recorded: step("charge"), Decided: step("refund"), Site: "pay.go:7"}
	attrs := []any{MismatchAttr(mismatch.Error()), FailureAttr(&history.Failure{Type: "Error", Code: "card.declined", Message: "VISA", Stack: "Error: VISA"}),
		StepsAttr(`PatchApplied "reprise.codec-error 1-1: VISA"`, "", "pay.go:8"),
	}
	var text, json strings.Builder
	slog.New(slog.NewMultiHandler(slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&json, nil))).Warn("parked", attrs...)
	for _, line := range []string{text.String(), json.String(), fmt.Sprintf("%v %+[1]v", attrs)} {
		for _, want := range []string{"charge", "refund", "pay.go:7", "card.declined"} {
			if !strings.Contains(line, want) || strings.Contains(line, "VISA") {
				t.Errorf("want %q, and no payload: %s", want, line)
			}
		}
	}
	if got := Reveal(attrs[0].(slog.Attr).Value.Group()[0].Value); got != mismatch.Error() {
		t.Errorf("a test sees %q", got)
	}
}

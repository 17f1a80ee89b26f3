package private

import (
	"cmp"
	"log/slog"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// Text returns an attribute that handlers leave out. The log of a test shows it, with [Reveal].
func Text(key, text string) slog.Attr { return slog.Any(key, hidden{&text}) }

// hidden has a pointer, so that no verb of package fmt prints the text.
type hidden struct{ text *string }

// LogValue implements [slog.LogValuer]. A handler ignores an empty group.
func (hidden) LogValue() slog.Value { return slog.GroupValue() }

// Reveal returns the value of an attribute as text, also if that is from [Text].
func Reveal(v slog.Value) string {
	if h, ok := v.Any().(hidden); ok {
		return *h.text
	}
	return v.String()
}

// Failure returns what anybody may see of a failure: its type and its code. Its message is one of the two. It returns
// nil for nil.
func Failure(f *history.Failure) *history.Failure {
	if f == nil {
		return nil
	}
	return &history.Failure{Type: f.Type, Code: f.Code, Message: cmp.Or(f.Code, f.Type, "failed")}
}

// FailureAttr returns the attributes of a log line about a failure. Even the stack may have the message, if it is from
// another language.
func FailureAttr(f *history.Failure) slog.Attr {
	return slog.Group("", "error", Failure(f).Message, Text("message", f.Message), Text("stack", f.Stack))
}

// MismatchAttr returns the attributes of a log line about code that cannot continue an instance. If the text is that of
// a [history.NondeterminismError], they include those of [StepsAttr].
func MismatchAttr(text string) slog.Attr {
	return slog.Group("", Text("details", text), StepsAttr(reason.ReadMismatch(text)))
}

// StepsAttr returns the attributes that say where code does not fit a history. The steps are from [reason.BriefStep].
func StepsAttr(recorded, decided, site string) slog.Attr {
	if site == "" {
		return slog.Attr{}
	}
	// The name of the record for a codec's error has the text of that error after a colon.
	recorded, _, _ = strings.Cut(recorded, ": ")
	decided, _, _ = strings.Cut(decided, ": ")
	return slog.Group("", "recorded", recorded, "decided", decided, "at", site)
}

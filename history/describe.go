package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// describedBytes is how much of a payload a description shows.
const describedBytes = 80

// Describe returns one line about the event for people: the ID of a decision, the kind, and
// what distinguishes it from others of its kind. Tests and the command line print the
// same line. It may have a payload, so it is not for logs. It does not contain the event's time.
func Describe(e Event) string {
	if e.Body == nil {
		return "(no event)"
	}
	l := line{}
	if e.ID != NoID {
		l.word(fmt.Sprintf("#%d", e.ID))
	}
	l.word(e.Body.Kind().String()).quoted("", e.TimerName())
	e.Body.describe(&l)
	return l.text.String()
}

// line collects the words of a description. Its methods leave out what is not set.
type line struct{ text strings.Builder }

func (l *line) word(w string) *line {
	if l.text.Len() > 0 {
		l.text.WriteByte(' ')
	}
	l.text.WriteString(w)
	return l
}

func (l *line) number(label string, n int) *line { return l.word(fmt.Sprintf("%s=%d", label, n)) }

func (l *line) flag(name string, set bool) *line {
	if !set {
		return l
	}
	return l.word(name)
}

func (l *line) duration(label string, d time.Duration) *line {
	if d == 0 {
		return l
	}
	return l.word(label + "=" + d.String())
}

// id names the decision to which an event belongs.
func (l *line) id(of int32) *line { return l.word(fmt.Sprintf("of=#%d", of)) }

func (l *line) parent(label string, p *ParentInstance) *line {
	if p == nil {
		return l
	}
	return l.quoted(label, string(p.Instance)).word(fmt.Sprintf("#%d", p.TaskID))
}

func (l *line) quoted(label, value string) *line {
	switch {
	case value == "":
		return l
	case label == "":
		return l.word(fmt.Sprintf("%q", value))
	default:
		return l.word(fmt.Sprintf("%s=%q", label, value))
	}
}

func (l *line) time(label string, t time.Time) *line {
	if t.IsZero() {
		return l
	}
	return l.word(label + "=" + t.UTC().Format(time.RFC3339Nano))
}

func (l *line) payload(label string, p Payload) *line {
	if p == nil {
		return l
	}
	return l.word(label + "=" + describePayload(p))
}

func (l *line) failure(f *Failure) *line {
	if f == nil {
		return l
	}
	l.quoted("type", f.Type).quoted("code", f.Code).word(fmt.Sprintf("message=%q", f.Message))
	return l.flag("non-retriable", f.NonRetriable).flag("may-have-acted", f.MayHaveActed).flag("not-begun", f.NotBegun())
}

func (l *line) tags(tags map[string]string) *line {
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		if k != UndoneKeyTag {
			l.word(fmt.Sprintf("%s:%q", k, tags[k]))
		}
	}
	return l
}

// describePayload returns text as it is, shortened if it is long. Of other payloads it
// returns the size.
func describePayload(p Payload) string {
	if p.Encrypted() {
		return "(" + EncryptedText + ")"
	}
	shown := p
	if len(shown) > describedBytes {
		shown = shown[:describedBytes]
		for len(shown) > 0 && !utf8.Valid(shown) && len(shown) > describedBytes-utf8.UTFMax {
			shown = shown[:len(shown)-1]
		}
	}
	printable := utf8.Valid(shown) && strings.IndexFunc(string(shown), func(r rune) bool { return r < ' ' || r == 0x7f }) < 0
	switch {
	case !printable:
		return fmt.Sprintf("(%d bytes)", len(p))
	case len(shown) < len(p):
		return fmt.Sprintf("%s… (%d bytes)", shown, len(p))
	default:
		return string(shown)
	}
}

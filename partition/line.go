package partition

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// line collects the words of a description. Its methods leave out what is not set.
type line struct{ strings.Builder }

func (l *line) add(format string, args ...any) {
	if l.Len() > 0 {
		l.WriteByte(' ')
	}
	fmt.Fprintf(l, format, args...)
}

func (l *line) number(label string, n int64) {
	if n != 0 {
		l.add("%s=%d", label, n)
	}
}

func (l *line) flag(name string, set bool) {
	if set {
		l.add("%s", name)
	}
}

func (l *line) time(label string, t time.Time) {
	if !t.IsZero() {
		l.add("%s=%s", label, rows.ClockText(t))
	}
}

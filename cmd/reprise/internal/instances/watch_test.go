package instances

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestChangeLine(t *testing.T) {
	line := func(waiting ...string) string {
		text := changeLine(client.Instance{Status: history.Running, Updated: time.Unix(2, 0), Waiting: waiting})
		return strings.TrimPrefix(text, cli.ShownTime(time.Unix(2, 0)))
	}
	for want, got := range map[string]string{
		"  Running":                                                    line(),
		"  Running  waits for a":                                       line("a"),
		"  Running  waits for a, and for b":                            line("a", "b"),
		"  Running  waits for a, and for b, and for c":                 line("a", "b", "c"),
		"  Running  waits for a, and for b, and for c, and for 1 more": line("a", "b", "c", "d"),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/reprise-run/reprise/history"
)

// OrDash returns s, or "-" for an empty cell of a table.
func OrDash(s string) string { return cmp.Or(s, "-") }

// PrintCounts prints the largest group first.
func (p *Program) PrintCounts(output string, counts map[string]int64) error {
	if output == "json" {
		if counts == nil { // not null
			counts = map[string]int64{}
		}
		return p.PrintJSON(counts)
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	largest := func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }
	for _, group := range slices.SortedFunc(maps.Keys(counts), largest) {
		Printf(w, "%s\t%d\n", group, counts[group])
	}
	return w.Flush()
}

// Suffix returns text with before in front of it, or nothing if text is empty.
func Suffix(before, text string) string {
	if text == "" {
		return ""
	}
	return before + text
}

// ShownBytes is how many bytes of a payload a table shows.
const ShownBytes = 200

// Shown returns a payload for a cell of a table: on one line, and cut short.
func Shown(p history.Payload) string {
	if len(p) == 0 {
		return "-"
	}
	if p.Encrypted() {
		return history.EncryptedText
	}
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(p), "\ufffd")), " ")
	if len(text) > ShownBytes {
		return fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(text[:ShownBytes], ""), len(p))
	}
	return text
}

// ShownTime returns a time for a cell of a table, in the local time zone.
func ShownTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04:05.000")
}

// Because returns ": reason", or nothing if there is no reason.
func Because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

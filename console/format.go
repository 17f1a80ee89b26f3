package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html/template"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/units"
)

// formats are the functions of templates.
var formats = template.FuncMap{
	"number":    number,
	"count":     count,
	"duration":  duration,
	"took":      took,
	"relative":  relative,
	"size":      units.Size,
	"payload":   payload,
	"sentence":  sentence,
	"verb":      verb,
	"bulkVerb":  bulkVerb,
	"objection": rewindways.ObjectionText,
	"capital":   capital,
	"short":     func(text string) string { return history.Shorten(text, 2048) },
	"lower":     func(v any) string { return strings.ToLower(fmt.Sprint(v)) },
	"iso":       iso,
	"utc":       func(t time.Time) string { return t.UTC().Format(time.DateTime) },

	"limit":          flowview.Limit,
	"used":           flowview.Used,
	"runNote":        flowview.RunNote,
	"queueStatus":    flowview.QueueStatus,
	"queueKeyStatus": flowview.QueueKeyStatus,
	"queueTone":      queueTone,
}

func iso(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// number returns an integer with commas between its thousands.
func number(n any) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// count returns an integer with a noun whose plural is regular.
func count(n any, noun string) string {
	if number(n) == "1" {
		return "1 " + noun
	}
	if stem, ok := strings.CutSuffix(noun, "ity"); ok {
		noun = stem + "itie"
	}
	return number(n) + " " + noun + "s"
}

const day = 24 * time.Hour

// duration writes a duration without its sign.
func duration(d time.Duration) string { return units.Duration(d.Abs()) }

// relative says roughly how far a time is from now. times.js does the same.
func relative(t time.Time) string {
	d := time.Since(t).Abs()
	text := fmt.Sprintf("%dd", d/day)
	switch {
	case d < time.Minute:
		text = fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		text = fmt.Sprintf("%dm", d/time.Minute)
	case d < day:
		text = fmt.Sprintf("%dh", d/time.Hour)
	}
	if time.Until(t) >= time.Second {
		return "in " + text
	}
	return text + " ago"
}

// shownBytes is how much of a payload a page shows.
const shownBytes = 16 << 10

// payload returns a payload for people.
func payload(p history.Payload) string {
	if p.Encrypted() {
		return history.EncryptedText
	}
	if len(p) > shownBytes {
		return fmt.Sprintf("%s…\n\n%s in all. The command line prints all of it.", bytes.ToValidUTF8(p[:shownBytes], nil), count(len(p), "byte"))
	}
	if json.Valid(p) {
		if indented := eventjson.Indent(p); len(indented) <= 4*shownBytes {
			p = indented
		}
	}
	return history.Shorten(strings.ToValidUTF8(string(p), "\uFFFD"), 4*shownBytes)
}

// sentence makes a sentence of a fragment, such as the text of an error. It takes only the first line:
// all partitions may have the same error.
func sentence(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return capital(strings.TrimSuffix(line, ".")) + "."
}

func capital(text string) string {
	first, n := utf8.DecodeRuneInString(text)
	if n == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + text[n:]
}

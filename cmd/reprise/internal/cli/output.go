package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// Names, errors and payloads come from strangers, so they must neither steer a terminal nor forge a row.
// Commands print with [Printf], which escapes its arguments, and both outputs are a [Guarded] writer.
// TestOneWayOut refuses other ways.

// Layout is a text whose line breaks and tabs are ours. [Printf] leaves it as it is.
type Layout string

// Printf is [fmt.Fprintf] with [Escaped] arguments. Only the format and a [Layout] can end a line or a cell.
func Printf(w io.Writer, format string, args ...any) error {
	_, err := io.WriteString(w, string(Sprintf(format, args...)))
	return err
}

// Sprintf returns what [Printf] prints.
func Sprintf(format string, args ...any) Layout {
	if false {
		_ = fmt.Sprintf(format, args...) // so that go vet checks the callers
	}
	safe := slices.Clone(args)
	for i, arg := range args {
		switch arg.(type) {
		case Layout, int: // an int may be the width of another argument
		default:
			safe[i] = argument{arg}
		}
	}
	return Layout(fmt.Sprintf(format, safe...))
}

// argument formats a value, and escapes the result.
type argument struct{ value any }

// Format implements [fmt.Formatter].
func (a argument) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, Escaped(fmt.Sprintf(fmt.FormatString(f, verb), a.value), ""))
}

// Indented returns a text of several lines, such as an error with a stack. The indentation shows that later lines
// belong to the first one. In a table, it is a tab.
func Indented(text, indentation string) Layout {
	text = strings.NewReplacer("\r\n", "\n", "\t", "    ").Replace(text)
	return Layout(strings.ReplaceAll(Escaped(text, "\n"), "\n", "\n"+indentation))
}

// Escaped replaces each character that steers a terminal, except those in keep. In a JSON string, the replacement
// means the same as the character. A byte that is not UTF-8 becomes \xNN.
func Escaped(text, keep string) string {
	var out strings.Builder
	copied := 0
	for i, r := range text {
		var escape string
		size := utf8.RuneLen(r)
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], "\uFFFD"):
			escape, size = fmt.Sprintf(`\x%02x`, text[i]), 1
		case !steers(r) || strings.ContainsRune(keep, r):
			continue
		case r == '\n':
			escape = `\n`
		case r == '\r':
			escape = `\r`
		case r == '\t':
			escape = `\t`
		default:
			escape = fmt.Sprintf(`\u%04x`, r)
		}
		out.WriteString(text[copied:i])
		out.WriteString(escape)
		copied = i + size
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

// steers reports whether a character can move the cursor, begin an escape sequence, or reorder a line.
func steers(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Guarded escapes all that steers a terminal, except line breaks and tabs. It covers what does not pass [Printf]:
// JSON, logs, and the messages of libraries. A write must not end within a character. It is as safe for
// concurrent use as its writer.
type Guarded struct{ Raw io.Writer }

func (g Guarded) Write(p []byte) (int, error) {
	if _, err := io.WriteString(g.Raw, Escaped(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unguarded returns the writer behind a [Guarded] one.
func Unguarded(w io.Writer) io.Writer {
	if g, ok := w.(Guarded); ok {
		return g.Raw
	}
	return w
}

// IsTerminal reports whether a stream is a terminal. Tests replace it.
var IsTerminal = func(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ShowsOnTerminal reports whether an output is a terminal.
func ShowsOnTerminal(w io.Writer) bool { return IsTerminal(Unguarded(w)) }

// clearLine empties the line of a terminal that has the cursor.
func clearLine(w io.Writer) { fmt.Fprint(Unguarded(w), "\r\x1b[K") }

// PrintID prints a valid ID on a line of its own. A script gets the exact ID, even if it has marks for the
// direction of text. It cannot have other controls.
func (p *Program) PrintID(id history.InstanceID) error {
	if ShowsOnTerminal(p.Stdout) || history.ValidateOrchestrationID(id) != nil {
		return Printf(p.Stdout, "%s\n", id)
	}
	_, err := fmt.Fprintln(Unguarded(p.Stdout), id)
	return err
}

// PrintPayload prints a payload as JSON, with its own line breaks.
func (p *Program) PrintPayload(payload history.Payload) error {
	text := strings.ReplaceAll(string(AsJSON(payload)), "\r", "") // in JSON, it can only stand between values
	return Printf(p.Stdout, "%s\n", Layout(text))
}

// PrintJSON prints a value as indented JSON.
func (p *Program) PrintJSON(v any) error { return WriteJSON(p.Stdout, v, true) }

// PrintJSONLine prints a value as JSON on one line.
func (p *Program) PrintJSONLine(v any) error { return WriteJSON(p.Stdout, v, false) }

// WriteJSON writes a value as JSON, with a line end.
func WriteJSON(w io.Writer, v any, indent bool) error {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return err
	}
	text := line.Bytes()
	if indent {
		text = append(eventjson.Indent(text), '\n')
	}
	_, err := w.Write(text)
	return err
}

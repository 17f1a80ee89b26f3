package main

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
// Commands print with [printf], which escapes its arguments, and both outputs are a [guarded] writer.
// TestOneWayOut refuses other ways.

// layout is a text whose line breaks and tabs are ours. [printf] leaves it as it is.
type layout string

// printf is [fmt.Fprintf] with [escaped] arguments. Only the format and a [layout] can end a line or a cell.
func printf(w io.Writer, format string, args ...any) error {
	_, err := io.WriteString(w, string(sprintf(format, args...)))
	return err
}

// sprintf returns what [printf] prints.
func sprintf(format string, args ...any) layout {
	if false {
		_ = fmt.Sprintf(format, args...) // so that go vet checks the callers
	}
	safe := slices.Clone(args)
	for i, arg := range args {
		switch arg.(type) {
		case layout, int: // an int may be the width of another argument
		default:
			safe[i] = argument{arg}
		}
	}
	return layout(fmt.Sprintf(format, safe...))
}

// argument formats a value, and escapes the result.
type argument struct{ value any }

// Format implements [fmt.Formatter].
func (a argument) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, escaped(fmt.Sprintf(fmt.FormatString(f, verb), a.value), ""))
}

// indented returns a text of several lines, such as an error with a stack. The indentation shows that later lines
// belong to the first one. In a table, it is a tab.
func indented(text, indentation string) layout {
	text = strings.NewReplacer("\r\n", "\n", "\t", "    ").Replace(text)
	return layout(strings.ReplaceAll(escaped(text, "\n"), "\n", "\n"+indentation))
}

// escaped replaces each character that steers a terminal, except those in keep. In a JSON string, the replacement
// means the same as the character. A byte that is not UTF-8 becomes \xNN.
func escaped(text, keep string) string {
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

// guarded escapes all that steers a terminal, except line breaks and tabs. It covers what does not pass [printf]:
// JSON, logs, and the messages of libraries. A write must not end within a character. It is as safe for
// concurrent use as its writer.
type guarded struct{ raw io.Writer }

func (g guarded) Write(p []byte) (int, error) {
	if _, err := io.WriteString(g.raw, escaped(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// unguarded returns the writer behind a [guarded] one.
func unguarded(w io.Writer) io.Writer {
	if g, ok := w.(guarded); ok {
		return g.raw
	}
	return w
}

// isTerminal reports whether a stream is a terminal. Tests replace it.
var isTerminal = func(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// showsOnTerminal reports whether an output is a terminal.
func showsOnTerminal(w io.Writer) bool { return isTerminal(unguarded(w)) }

// clearLine empties the line of a terminal that has the cursor.
func clearLine(w io.Writer) { fmt.Fprint(unguarded(w), "\r\x1b[K") }

// printID prints a valid ID on a line of its own. A script gets the exact ID, even if it has marks for the
// direction of text. It cannot have other controls.
func (p *program) printID(id history.InstanceID) error {
	if showsOnTerminal(p.stdout) || history.ValidateOrchestrationID(id) != nil {
		return printf(p.stdout, "%s\n", id)
	}
	_, err := fmt.Fprintln(unguarded(p.stdout), id)
	return err
}

// printPayload prints a payload as JSON, with its own line breaks.
func (p *program) printPayload(payload history.Payload) error {
	text := strings.ReplaceAll(string(asJSON(payload)), "\r", "") // in JSON, it can only stand between values
	return printf(p.stdout, "%s\n", layout(text))
}

// printJSON prints a value as indented JSON.
func (p *program) printJSON(v any) error { return writeJSON(p.stdout, v, true) }

// printJSONLine prints a value as JSON on one line.
func (p *program) printJSONLine(v any) error { return writeJSON(p.stdout, v, false) }

func writeJSON(w io.Writer, v any, indent bool) error {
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

package instances

import (
	"cmp"
	"iter"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// ItemJSON is an item or a retraction for programs.
type ItemJSON struct {
	Cursor  client.Cursor `json:"cursor"`
	Retract bool          `json:"retract,omitempty"`
	eventjson.StreamItem
}

// printStream prints items as they come. If the read is resumed, another one may have printed earlier items.
func printStream(p *cli.Program, items iter.Seq2[client.Item[history.Payload], error], asJSON, resumed bool) (err error) {
	text := &streamText{Program: p, terminal: cli.ShowsOnTerminal(p.Stdout), resumed: resumed, shown: map[int64]shownItems{}}
	defer func() { err = cmp.Or(err, text.printCR(), text.endLineOnTerminal()) }()
	for it, err := range items {
		switch {
		case err != nil:
		case asJSON:
			item := history.StreamItem{Task: it.Task, Index: it.Index, Activity: it.Activity, Retract: it.Retract, Value: it.Value}
			err = p.PrintJSONLine(ItemJSON{it.Cursor, it.Retract, eventjson.StreamItemOf(item)})
		case it.Retract:
			err = text.retract(it)
		default:
			err = text.add(it)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// streamText prints a stream for people. Only a terminal gets line breaks between strings that the items lack.
type streamText struct {
	*cli.Program
	terminal, resumed bool

	shown     map[int64]shownItems // by task
	task      int64                // of the last item
	inLine    bool                 // the last line has no end yet
	heldCR    bool                 // the text so far ends with a carriage return that is not printed yet
	encrypted bool                 // an item was
}

// shownItems are the indexes of the items of an attempt that were printed, from first up to next.
type shownItems struct {
	activity    string
	first, next int64
}

func (s *streamText) add(it client.Item[history.Payload]) (err error) {
	shown, known := s.shown[it.Task]
	if !known {
		shown = shownItems{activity: it.Activity, first: it.Index}
	}
	shown.next = it.Index + 1
	s.shown[it.Task] = shown

	text, isLine := eventjson.ItemText(it.Value)
	if isLine || s.terminal && it.Task != s.task {
		err = s.endLine()
	}
	if it.Value.Encrypted() && !s.encrypted {
		s.encrypted = true
		s.Note("items are encrypted; name the file with their key in --payload-key")
	}
	if s.task = it.Task; isLine {
		text += "\n"
	}
	if text != "" {
		s.inLine = !strings.HasSuffix(text, "\n")
	}
	switch {
	case s.RawText:
	case s.terminal:
		text = cli.Escaped(text, "\n\t")
	default:
		text = s.forFile(text)
	}
	return cmp.Or(err, cli.Printf(cli.Unguarded(s.Stdout), "%s", cli.Layout(text)))
}

// keptInFiles are the control characters that are a part of ordinary text: ends of lines, tabs, and its direction.
const keptInFiles = "\n\t\u061c\u200e\u200f\u202a\u202b\u202c\u2066\u2067\u2068\u2069"

// forFile escapes a text for a file or a pipe. A carriage return stays before a line feed, even that of the next item.
func (s *streamText) forFile(text string) string {
	if s.heldCR {
		text = "\r" + text
	}
	text, s.heldCR = strings.CutSuffix(text, "\r")
	lines := strings.Split(text, "\r\n")
	for i, line := range lines {
		lines[i] = cli.Escaped(line, keptInFiles)
	}
	return strings.Join(lines, "\r\n")
}

// printCR prints a carriage return that no line feed has followed.
func (s *streamText) printCR() error {
	if !s.heldCR {
		return nil
	}
	s.heldCR = false
	return cli.Printf(s.Stdout, `\r`)
}

func (s *streamText) retract(it client.Item[history.Payload]) error {
	shown, known := s.shown[it.Task]
	delete(s.shown, it.Task)
	count := shown.next - max(shown.first, it.Index)
	if count <= 0 && (known || !s.resumed) {
		return nil
	}
	err := s.endLineOnTerminal()
	switch {
	case !known || it.Index < shown.first:
		s.Note("RETRACTED: the items of task %d from index %d on, also those before the cursor; its attempt did not succeed", it.Task, it.Index)
	case count == 1:
		s.Note("RETRACTED: the last item of activity %q; its attempt did not succeed", shown.activity)
	default:
		s.Note("RETRACTED: the last %d items of activity %q; its attempt did not succeed", count, shown.activity)
	}
	return err
}

func (s *streamText) endLineOnTerminal() error {
	if !s.terminal {
		return nil
	}
	return s.endLine()
}

func (s *streamText) endLine() error {
	if !s.inLine {
		return nil
	}
	s.inLine = false
	return cmp.Or(s.printCR(), cli.Printf(s.Stdout, "\n"))
}

package instances

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/userfile"
)

// maxItemBytes is the limit for an item of an array with its indentation.
const maxItemBytes = 4 * history.MaxPayloadBytes

// inputs is the file of --inputs: a JSON value on each line, or one array over several lines. It can be read
// several times, also if it was a pipe.
type inputs struct {
	name  string            // for people
	raw   *io.SectionReader // the bytes that a regular file had at the beginning
	pipe  *keptPipe         // in place of raw
	file  *os.File          // nil: standard input
	array bool
}

// openInputs opens a file, or standard input for "-".
func openInputs(name string, stdin io.Reader) (_ *inputs, err error) {
	in, from := &inputs{name: "standard input"}, stdin
	if name != "-" {
		if in.file, err = os.Open(name); err != nil {
			return nil, cli.Usage("--inputs: %w", err)
		}
		in.name, from = name, in.file
	}
	if err = in.keep(from); err != nil {
		in.close()
		return nil, cli.Usage("--inputs: %s: %w", in.name, err)
	}
	// An array on one line is a line like any other, so it is one input.
	for lines := in.lines(); lines.Scan(); { // an error comes again in [inputs.each], which reports it
		if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
			whole := json.Valid(line)
			if before, _, cr := bytes.Cut(line, []byte("\r")); cr && !whole && json.Valid(before) {
				in.close()
				return nil, cli.Usage("%s: its lines end in a carriage return alone; save it with the line ends of Unix or Windows", in.name)
			}
			in.array = line[0] == '[' && !whole
			break
		}
	}
	return in, nil
}

// keep leaves the rest of a regular file in place, and treats everything else as a pipe.
func (in *inputs) keep(r io.Reader) (err error) {
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			at, err := f.Seek(0, io.SeekCurrent)
			in.raw = io.NewSectionReader(f, at, max(info.Size()-at, 0))
			return err
		}
	}
	in.pipe, err = keepPipe(r)
	return err
}

func (in *inputs) close() {
	if in.pipe != nil {
		in.pipe.close()
	}
	if in.file != nil {
		_ = in.file.Close() // it was only read
	}
}

// text returns the text from its beginning.
func (in *inputs) text() io.Reader {
	if in.pipe != nil {
		return userfile.NewReader(in.pipe.fromStart())
	}
	return userfile.NewReader(io.NewSectionReader(in.raw, 0, in.raw.Size()))
}

func (in *inputs) lines() *bufio.Scanner {
	lines := bufio.NewScanner(in.text())
	lines.Buffer(nil, history.MaxPayloadBytes+2)
	searched := 0 // ScanLines alone would search a long line from its beginning after each small read
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if !atEOF && bytes.IndexByte(data[searched:], '\n') < 0 {
			searched = len(data)
			return 0, nil, nil
		}
		searched = 0
		return bufio.ScanLines(data, atEOF)
	})
	return lines
}

// unit returns what the numbers of the inputs count.
func (in *inputs) unit() string {
	if in.array {
		return "item"
	}
	return "line"
}

// each calls fn with the inputs and their numbers, until it returns an error. An input is valid only during the
// call. Empty lines are left out, and the others may not be JSON.
func (in *inputs) each(fn func(number int, input []byte) error) error {
	bounded := func(number int, input []byte) error {
		if len(input) > history.MaxPayloadBytes {
			return in.tooLarge(number)
		}
		return fn(number, input)
	}
	if in.array {
		return in.eachItem(bounded)
	}
	return in.eachLine(bounded)
}

func (in *inputs) eachLine(fn func(number int, input []byte) error) error {
	lines, number := in.lines(), 0
	for lines.Scan() {
		number++
		if lines.Err() != nil && !json.Valid(lines.Bytes()) { // the part of a line before the error
			continue
		}
		if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
			if err := fn(number, line); err != nil {
				return err
			}
		}
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return in.tooLarge(number + 1)
	case err != nil:
		return cli.Usage("%s: %w", in.name, err)
	}
	return nil
}

// eachItem gives the items without spaces between their parts, so that the layout does not change the IDs.
func (in *inputs) eachItem(fn func(number int, input []byte) error) error {
	text := &io.LimitedReader{R: in.text(), N: maxItemBytes}
	items := json.NewDecoder(text)
	var item json.RawMessage
	var compact bytes.Buffer
	number := 1
	_, err := items.Token() // the [
	for ; err == nil && items.More(); number++ {
		if err = items.Decode(&item); err != nil {
			break
		}
		text.N = maxItemBytes
		compact.Reset()
		if err := json.Compact(&compact, item); err != nil {
			return err
		}
		if err := fn(number, compact.Bytes()); err != nil {
			return err
		}
	}
	if err == nil {
		_, err = items.Token() // the ]
	}
	end := items.InputOffset()
	if err == nil {
		if _, err = items.Token(); errors.Is(err, io.EOF) && text.N > 0 {
			return nil
		}
		if _, encoding := errors.AsType[*userfile.EncodingError](err); !encoding {
			return cli.Usage("%s: line %d: there is more after the end of the array; %s", in.name, in.lineAfter(end), oneALine)
		}
	}
	switch _, encoding := errors.AsType[*userfile.EncodingError](err); {
	case encoding, in.pipe != nil && in.pipe.err != nil && in.pipe.err != io.EOF && errors.Is(err, in.pipe.err):
		return cli.Usage("%s: %w", in.name, err)
	case text.N == 0:
		return in.tooLarge(number)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), err.Error() == "unexpected end of JSON input": // More leaves that one
		err = errors.New("the file ends before the array does")
	}
	return cli.Usage("%s: item %d of the array, from line %d, is not JSON: %w", in.name, number, in.lineAfter(end), err)
}

// oneALine is advice for a file with values over several lines.
const oneALine = `write each input on one line, as "jq -c ." does, or all of them in one array`

// SplitArray is advice for an array on one line whose items are meant as the inputs.
const SplitArray = `pass it through "jq -c '.[]'"`

// lineAfter returns the line of the first character from an offset on that is not a space or a comma.
func (in *inputs) lineAfter(offset int64) int {
	text, line := bufio.NewReader(in.text()), 1
	for at := int64(0); ; at++ {
		b, err := text.ReadByte()
		if err != nil || at >= offset && b > ' ' && b != ',' { // the caller reports an error already
			return line
		}
		if b == '\n' {
			line++
		}
	}
}

func (in *inputs) tooLarge(number int) error {
	err := fmt.Errorf("%s, %s %d: %w: at most %d bytes are allowed", in.name, in.unit(), number, client.ErrTooLarge, history.MaxPayloadBytes)
	if number == 1 && !in.array {
		return fmt.Errorf("%w; if the line is an array of inputs, %s", err, SplitArray)
	}
	return err
}

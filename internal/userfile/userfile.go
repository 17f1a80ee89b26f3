package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding"
)

// MaxSettingsBytes is the limit for files with settings, rules, keys or certificates.
const MaxSettingsBytes = 64 << 20

// ErrTooLarge says that a text is longer than its limit.
var ErrTooLarge = errors.New("too large")

// Read returns all text of r; see [NewReader]. The limit counts the bytes of the result.
func Read(r io.Reader, limitBytes int) ([]byte, error) { return readAll(NewReader(r), limitBytes) }

// ReadIn is [Read] for a text whose encoding is declared, or nil. A byte order mark overrides it.
func ReadIn(r io.Reader, declared encoding.Encoding, limitBytes int) ([]byte, error) {
	return readAll(newReader(r, declared), limitBytes)
}

// ReadFile returns all text of a file; see [Read]. Its errors name the file.
func ReadFile(name string, limitBytes int) ([]byte, error) {
	return readFile(name, NewReader, limitBytes)
}

// ReadFileLeniently is [ReadFile] with [NewLenientReader].
func ReadFileLeniently(name string, limitBytes int) ([]byte, error) {
	return readFile(name, NewLenientReader, limitBytes)
}

func readFile(name string, decode func(io.Reader) io.Reader, limitBytes int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	text, err := readAll(decode(f), limitBytes)
	if _, named := errors.AsType[*fs.PathError](err); err != nil && !named {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return text, err
}

func readAll(r io.Reader, limitBytes int) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, int64(limitBytes)+1))
	switch {
	case len(text) > limitBytes:
		return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limitBytes)
	case err != nil:
		return nil, err
	}
	return text, nil
}

// Check returns an [EncodingError] if a text is not UTF-8. It is for text that does not come from a file.
func Check(text string) error {
	for i := 0; i < len(text); {
		c, size := utf8.DecodeRuneInString(text[i:])
		if c == utf8.RuneError && size == 1 {
			line, column := Position([]byte(text), i)
			return &EncodingError{Line: line, Column: column, problem: errNotUTF8}
		}
		i += size
	}
	return nil
}

// Position returns the line and the column of the byte at an offset. Both count from 1.
func Position(text []byte, offset int) (line, column int) {
	before := text[:min(max(offset, 0), len(text))]
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
}

// IsPipe reports whether a name stands for a pipe, such as <(…) of a shell. Code that follows a file must read a
// pipe only once: a second read finds nothing, or waits for ever.
func IsPipe(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

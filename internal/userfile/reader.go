package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// EncodingError says where a file stops being text that can be read.
type EncodingError struct {
	Line, Column int // from 1; a column is a character
	problem      error
}

// The problems.
var (
	errNotUTF8 = errors.New("not UTF-8")
	errZero    = errors.New("a zero byte, so this is no text, or it is UTF-32, or UTF-16 without a byte order mark")
	errBroken  = errors.New("bytes that are no character in the text's encoding")
)

func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d, column %d: %v; save the text as UTF-8", e.Line, e.Column, e.problem)
}

// NewReader returns the text of r, which is UTF-8 or marked UTF-16, as UTF-8. It delivers the text up to the first fault,
// and then fails with an [EncodingError].
func NewReader(r io.Reader) io.Reader { return newReader(r, nil) }

func newReader(r io.Reader, declared encoding.Encoding) io.Reader {
	var decoder transform.Transformer = transform.Nop
	if declared != nil && declared != unicode.UTF8 {
		decoder = declared.NewDecoder()
	}
	at := &cursor{}
	return reader{transform.NewReader(r, transform.Chain(lossless{unicode.BOMOverride(decoder)}, encoding.UTF8Validator, at)), at}
}

// NewLenientReader is like [NewReader], but it replaces what it cannot decode with U+FFFD. It is for files in which
// such text has no meaning, such as the remarks around a certificate.
func NewLenientReader(r io.Reader) io.Reader {
	return transform.NewReader(r, transform.Chain(unicode.BOMOverride(transform.Nop), unicode.UTF8.NewDecoder(), &cursor{lenient: true}))
}

// reader adds the place to the errors of decoding.
type reader struct {
	text io.Reader
	at   *cursor
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.text.Read(p)
	switch err {
	case encoding.ErrInvalidUTF8:
		err = errNotUTF8
		fallthrough
	case errZero, errBroken:
		err = &EncodingError{Line: r.at.line + 1, Column: r.at.column + 1, problem: err}
	}
	return n, err
}

// lossless fails where a decoder has put U+FFFD for bytes that it cannot read. The decoders of x/text have no strict
// mode. If the source has that character itself, in UTF-8 or UTF-16, it passes.
type lossless struct{ transform.Transformer }

func (d lossless) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	has := func(spelling string) bool { return bytes.Contains(src[:nSrc], []byte(spelling)) }
	if at := bytes.Index(dst[:nDst], []byte("\uFFFD")); at >= 0 && !has("\uFFFD") && !has("\xfd\xff") && !has("\xff\xfd") {
		return at, nSrc, errBroken
	}
	return nDst, nSrc, err
}

// cursor counts the lines and columns of valid UTF-8, and fails at a zero byte. It drops byte order marks at the
// beginning of every line, because files that were joined have them there.
type cursor struct {
	transform.NopResetter
	lenient      bool // zero bytes pass
	line, column int  // how many are behind it
}

func (c *cursor) Transform(dst, src []byte, _ bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		r, size := utf8.DecodeRune(src[nSrc:])
		switch {
		case r == 0 && !c.lenient:
			return nDst, nSrc, errZero
		case nDst+size > len(dst):
			return nDst, nSrc, transform.ErrShortDst
		case r != '\uFEFF' || c.column > 0:
			nDst += utf8.EncodeRune(dst[nDst:], r)
			if c.column++; r == '\n' {
				c.line, c.column = c.line+1, 0
			}
		}
		nSrc += size
	}
	return nDst, nSrc, nil
}

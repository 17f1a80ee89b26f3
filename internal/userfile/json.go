package userfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// PlaceJSON is [ExplainJSON] with the line and the column.
func PlaceJSON(err error, text []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	line, column := Position(text, wrongAt(syntax, text))
	return fmt.Errorf("line %d, column %d: %w", line, column, ExplainJSON(err, text))
}

// ExplainJSON adds the likely cause to a syntax error of [json.Unmarshal] for a text.
func ExplainJSON(err error, text []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok || syntax.Offset < 1 || syntax.Offset > int64(len(text)) || !strings.HasPrefix(err.Error(), "invalid character") {
		return err
	}
	at := wrongAt(syntax, text)
	before, rest := bytes.TrimSpace(text[:at]), text[at:]
	switch c, _ := utf8.DecodeRune(rest); {
	case c == '“' || c == '”' || c == '„' || c == '‘':
		return fmt.Errorf(`invalid character %q (JSON needs plain quotes: ")`, c)
	case c == '\'':
		return fmt.Errorf("%w (JSON needs double quotes)", err)
	case bytes.HasPrefix(rest, []byte("```")):
		return fmt.Errorf("%w (remove this fence of Markdown)", err)
	case c == '#' || bytes.HasPrefix(rest, []byte("//")) || bytes.HasPrefix(rest, []byte("/*")):
		return fmt.Errorf("%w (JSON has no comments)", err)
	case (c == ']' || c == '}') && bytes.HasSuffix(before, []byte(",")):
		return fmt.Errorf("%w (remove the comma before it)", err)
	}
	return err
}

// wrongAt returns where the last character begins that the decoder has read.
func wrongAt(syntax *json.SyntaxError, text []byte) int {
	read := text[:min(int(syntax.Offset), len(text))]
	_, size := utf8.DecodeLastRune(read)
	return len(read) - size
}

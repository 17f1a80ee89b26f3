package cli

import (
	"bytes"
	"io"
)

// JSONArray prints what [Program.PrintJSON] prints for a slice, but holds only one element at a time.
type JSONArray struct {
	To    io.Writer
	begun bool
}

const jsonArrayEnd = "\n]\n"

// Add prints an element.
func (a *JSONArray) Add(element any) error {
	var alone bytes.Buffer
	if err := WriteJSON(&alone, []any{element}, true); err != nil {
		return err
	}
	text := bytes.TrimSuffix(alone.Bytes(), []byte(jsonArrayEnd))
	if a.begun {
		text[0] = ',' // in the place of the bracket
	}
	a.begun = true
	_, err := a.To.Write(text)
	return err
}

// End closes the array.
func (a *JSONArray) End() error {
	if !a.begun {
		return Printf(a.To, "[]\n")
	}
	return Printf(a.To, jsonArrayEnd)
}

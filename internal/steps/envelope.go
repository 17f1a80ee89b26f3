package steps

import (
	"context"
	"errors"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// The connection of a worker carries only the text of an error. So its answers end with a byte that says whether
// they are an error, and which.

// workerErrors are the errors that a worker may claim, by that byte. An error stands before those that it wraps.
// The numbers are sent.
var workerErrors = []struct {
	code byte
	err  error
}{
	{6, contract.ErrPanicked},
	{7, contract.ErrCodec},
	{1, contract.ErrNoLocal},
	{2, contract.ErrWithheld},
	{3, contract.ErrUnbound},
	{4, contract.ErrNoMemory},
	{5, contract.ErrNoHandler},
	{8, contract.ErrCutOff},
}

const noError = 0

// Seal returns what a worker serves.
func Seal(serve Call) Call {
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		answer, err := serve(ctx, method, body)
		if err == nil {
			return append(answer, noError), nil
		}
		if code := codeOf(err); code != noError {
			return append([]byte(bounded(err.Error())), code), nil
		}
		return nil, err
	}
}

// Alive returns the sealed answer to a ping.
func Alive() []byte { return []byte{noError} }

// Open undoes [Seal] at the leader.
func Open(call Call) Call {
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		answer, err := call(ctx, method, body)
		switch {
		case err != nil:
			return nil, &hostError{bounded(err.Error()), err}
		case len(answer) == 0:
			return nil, errors.New("the answer of the worker is empty")
		}
		answer, code := answer[:len(answer)-1], answer[len(answer)-1]
		if code == noError {
			return answer, nil
		}
		return nil, errorOf(code, string(answer))
	}
}

// codeOf returns the byte of an error in [workerErrors], or noError.
func codeOf(err error) byte {
	for _, known := range workerErrors {
		if errors.Is(err, known.err) {
			return known.code
		}
	}
	return noError
}

func errorOf(code byte, text string) error {
	failure := &hostError{text: bounded(text)}
	for _, known := range workerErrors {
		if known.code == code {
			failure.is = known.err
		}
	}
	return failure
}

// hostError is an error with the text of a host.
type hostError struct {
	text string
	is   error
}

func (e *hostError) Error() string { return e.text }
func (e *hostError) Unwrap() error { return e.is }

// bounded makes a text of a host fit for a log, and for the row of a parked instance.
func bounded(text string) string { return strings.ToValidUTF8(history.Shorten(text, 4<<10), "?") }

package contract

import (
	"errors"
	"fmt"
)

// Errors of an episode that its code has abandoned. As with [ErrNoLocal], other hosts are asked, the instance is
// parked if none can run it, and other instances of its orchestrator go on.
var (
	// ErrPanicked says that the code has panicked. The instance waits for another program.
	ErrPanicked = fmt.Errorf("%w: the code has panicked", ErrNoLocal)
	// ErrCodec says that the codec has failed. The instance is tried again after a pause.
	ErrCodec = fmt.Errorf("%w: the codec has failed", ErrNoLocal)
)

// ErrMismatch says that the code of no worker of the Durable Task protocol fits the history. The instance waits for
// another worker.
var ErrMismatch = fmt.Errorf("%w: the code does not fit the history", ErrNoLocal)

// ErrUntried is part of the error of an episode if [EpisodeRequest].Untried still holds after it.
var ErrUntried = errors.New("the local activity has not begun")

// Because returns an error that is cause. Its text is only the reason, which people read in the parked instance.
func Because(cause error, reason string) error { return &reasonedError{cause, reason} }

type reasonedError struct {
	cause  error
	reason string
}

func (e *reasonedError) Error() string { return e.reason }
func (e *reasonedError) Unwrap() error { return e.cause }

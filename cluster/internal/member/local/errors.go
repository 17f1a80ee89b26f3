package local

import (
	"errors"

	"github.com/reprise-run/reprise/api"
)

// Package cluster exports these errors, and says what they mean.
var (
	ErrConfig       = errors.New("invalid configuration")
	ErrLocked       = errors.New("data directory is in use by another process")
	ErrNotWritable  = errors.New("data directory is not writable")
	ErrCorrupt      = errors.New("data directory is damaged")
	ErrOtherNode    = errors.New("data directory belongs to another node")
	ErrNeedsUpgrade = api.Errorf(api.CodeRefused, "the cluster needs an upgrade")
)

// Mark returns an error with the text of err that is both err and is, for [errors.Is].
func Mark(err, is error) error { return &markedError{err, is} }

type markedError struct{ err, is error }

func (e *markedError) Error() string { return e.err.Error() }

func (e *markedError) Unwrap() []error { return []error{e.err, e.is} }

package rpc

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Errors about where a request arrived. Nothing was done where they are returned, except
// with ErrUnavailable.
var (
	// ErrNotHere: the node does not lead the partition. It is a [RedirectError] if the node
	// knows the leader.
	ErrNotHere = errors.New("partition is not led here")
	// ErrNotReady: the node does not know the layout yet.
	ErrNotReady = errors.New("node does not belong to a cluster yet")
	// ErrUnavailable: the request found no leader in time, or its outcome is unknown.
	ErrUnavailable = api.Errorf(api.CodeUnavailable, "cluster cannot answer now")
	// ErrCutGone: the node does not hold the state that a backup wants to read.
	ErrCutGone = api.Errorf(api.CodeCutGone, "the state for the backup is no longer kept; begin a new one")
)

// ErrWorkerDied says that a Go worker has vanished while it had a call, without saying that it stops.
var ErrWorkerDied = errors.New("the worker has vanished without a stop")

// RedirectError is [ErrNotHere] with the node that leads, as far as known.
type RedirectError struct{ To peer.NodeID }

func (e *RedirectError) Error() string { return ErrNotHere.Error() + "; ask " + string(e.To) }
func (e *RedirectError) Unwrap() error { return ErrNotHere }

// NothingDone reports whether an error proves that the request had no effect.
func NothingDone(err error) bool {
	return errors.Is(err, ErrNotHere) || errors.Is(err, ErrNotReady) || errors.Is(err, peer.ErrBusy)
}

// Retryable reports whether another try, maybe on another node, may succeed.
func Retryable(err error) bool {
	return NothingDone(err) || errors.Is(err, api.ErrNotLeading) || errors.Is(err, peer.ErrUnreachable) ||
		errors.Is(err, peer.ErrNoHandler)
}

// Code is the number by which an error crosses from node to node. Numbers are
// never reused.
type Code uint8

// CodeOK is no error. CodeOther is any error that the table does not have.
const (
	CodeOK    Code = 0
	CodeOther Code = 1
)

// codes is the table of errors that keep their identity. Errors that carry more than a text
// have codes of their own, see rpc.go. An [api.Error] that is not listed keeps only its code: it crosses as
// the last error here that has the same one.
var codes = []struct {
	code Code
	err  error
}{
	{2, api.ErrNotLeading},
	{3, api.ErrExists},
	{143, api.ErrRetired}, // before ErrNotFound, which it also is
	{4, api.ErrNotFound},
	{5, api.ErrRequestExpired},
	{6, api.ErrOverloaded},
	{7, api.ErrTooLarge},
	{8, api.ErrInvalid},
	{62, contract.ErrPanicked}, // these two before ErrNoLocal, which they also are
	{63, contract.ErrCodec},
	{21, contract.ErrNoLocal}, // before ErrUnbound, which it also is
	{9, contract.ErrUnbound},
	{10, api.ErrStale},
	{11, ErrNotHere},
	{12, ErrUnavailable},
	{13, layout.ErrOtherCluster},
	{14, ErrNotReady},
	{15, context.DeadlineExceeded},
	{16, context.Canceled},
	{17, layout.ErrNewerFormat},
	{105, ErrWorkerDied}, // before ErrUnreachable, which it also is
	{18, peer.ErrUnreachable},
	{19, api.ErrFull},
	{20, contract.ErrNoHandler},
	{22, api.ErrReplaced},
	{23, api.ErrEnded},
	{30, api.ErrNoSpace},
	{31, ErrCutGone},
	{36, api.ErrNotEnded},
	{40, api.ErrNotRewindable},
	{41, api.ErrNotForkable},
	{60, contract.ErrEndsProcess},
	{61, contract.ErrSuspect},
	{82, api.ErrPaused},
	{90, contract.ErrNoMemory},
	{115, api.ErrQueueFull},
	{116, api.ErrNoQueue},
	{120, api.ErrCursor},
	{121, api.ErrFrozen},
	{122, api.ErrIndex},
	{140, api.ErrOtherOrchestrator},
	{141, api.ErrOtherInput},
	{142, api.ErrAlreadyRan},
	{150, api.ErrSuspendedAbove},
	{160, api.ErrStepsToCheck},
	{151, api.ErrRefused},
}

// CodeOf returns the number with which an error crosses: that of the first error in the table that err is.
func CodeOf(err error) Code {
	if err == nil {
		return CodeOK
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	word := api.CodeOf(err)
	for _, c := range slices.Backward(codes) {
		if general, ok := c.err.(*api.Error); ok && general.Code == word {
			return c.code
		}
	}
	return CodeOther
}

// FromCode returns an error with the given text, for which errors.Is finds the error of the
// code; nil for CodeOK.
func FromCode(code Code, text string) error {
	if code == CodeOK {
		return nil
	}
	for _, c := range codes {
		if c.code == code {
			return &codedError{text: text, is: c.err}
		}
	}
	return errors.New(text)
}

// codedError is an error of another node.
type codedError struct {
	text string
	is   error
}

func (e *codedError) Error() string { return e.text }
func (e *codedError) Unwrap() error { return e.is }

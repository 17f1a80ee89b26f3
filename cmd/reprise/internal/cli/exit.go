package cli

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
)

// Exit codes. Scripts rely on them.
const (
	ExitOK          = 0
	ExitEnded       = 1 // the orchestration failed, was canceled or terminated; or the demo did
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitUnreachable = 4
	ExitRefused     = 5
	ExitTimeout     = 6
	ExitStore       = 7
	ExitDecision    = 8   // a rewound orchestration is parked
	ExitInterrupted = 130 // by a signal
)

// Usage returns the error for a mistake on the command line.
func Usage(format string, args ...any) error { return settings.Errorf(format, args...) }

// ExitCode returns the exit code for an error. The first match in the table counts.
func ExitCode(err error) int {
	var wrong *settings.Error
	var badID *history.InvalidIDError
	var ended *client.EndedError
	if errors.As(err, &wrong) || errors.As(err, &badID) {
		return ExitUsage
	}
	if errors.As(err, &ended) { // it may wrap any error of the orchestrator
		return ExitEnded
	}
	for _, c := range []struct {
		err  error
		code int
	}{
		{context.Canceled, ExitInterrupted},
		{ErrNeedsDecision, ExitDecision},
		{client.ErrNotFound, ExitNotFound},
		{client.ErrReplyGone, ExitNotFound},
		{client.ErrNoNode, ExitNotFound},
		{reprise.ErrNoBlob, ExitNotFound},
		{client.ErrRefused, ExitRefused},
		{client.ErrEnded, ExitRefused},
		{client.ErrExpired, ExitRefused},
		{client.ErrTLS, ExitUsage},               // it is also ErrUnavailable
		{client.ErrUnavailable, ExitUnreachable}, // also if --timeout passed
		{context.DeadlineExceeded, ExitTimeout},
		{ErrNotSafe, ExitRefused},
		{ErrNotSafeTogether, ExitRefused},
		{backup.ErrNoBackup, ExitNotFound},
		{backup.ErrEncrypted, ExitUsage},
		{backup.ErrNotEmpty, ExitRefused},
		{backup.ErrPlain, ExitRefused},
		{backup.ErrNotFrozen, ExitRefused},
		{backup.ErrAmbiguous, ExitUsage},
		{backup.ErrDamaged, ExitStore},
		{backup.ErrNewerVersion, ExitStore},
		{backup.ErrStorage, ExitStore},
		{cluster.ErrRecoveryRefused, ExitRefused},
		{cluster.ErrConfig, ExitUsage},
		{cluster.ErrPortInUse, ExitUsage},
		{cluster.ErrLocked, ExitStore},
		{cluster.ErrNotWritable, ExitStore},
		{cluster.ErrNewerFormat, ExitStore},
		{cluster.ErrCorrupt, ExitStore},
		{cluster.ErrOtherCluster, ExitStore},
		{cluster.ErrOtherNode, ExitStore},
	} {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	if _, ok := status.FromError(err); ok { // the call broke, which says nothing about an orchestration
		return ExitUnreachable
	}
	return ExitEnded
}

// AnswerError is a failure that an orchestration answered with.
type AnswerError struct{ Text string }

func (e *AnswerError) Error() string { return e.Text }

func (e *AnswerError) Unwrap() error { return client.ErrRefused }

// ErrNeedsDecision: a rewind is committed, and the run has parked.
var ErrNeedsDecision = errors.New("needs a decision")

// ErrNotSafe: stopping the node now would do harm.
var ErrNotSafe = errors.New("the node must not stop now")

// ErrNotSafeTogether is ErrNotSafe for several nodes.
var ErrNotSafeTogether = errors.New("the nodes must not stop together now")

package main

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/settings"
)

// Exit codes. Scripts rely on them.
const (
	exitOK          = 0
	exitEnded       = 1 // the orchestration failed, was canceled or terminated; or the demo did
	exitUsage       = 2
	exitNotFound    = 3
	exitUnreachable = 4
	exitRefused     = 5
	exitTimeout     = 6
	exitStore       = 7
	exitInterrupted = 130 // by a signal
)

// usage returns the error for a mistake on the command line.
func usage(format string, args ...any) error { return settings.Errorf(format, args...) }

// exitCode returns the exit code for an error. The first match in the table counts.
func exitCode(err error) int {
	var wrong *settings.Error
	var badID *history.InvalidIDError
	var ended *client.EndedError
	if errors.As(err, &wrong) || errors.As(err, &badID) {
		return exitUsage
	}
	if errors.As(err, &ended) { // it may wrap any error of the orchestrator
		return exitEnded
	}
	for _, c := range []struct {
		err  error
		code int
	}{
		{context.Canceled, exitInterrupted},
		{client.ErrNotFound, exitNotFound},
		{client.ErrReplyGone, exitNotFound},
		{client.ErrNoNode, exitNotFound},
		{client.ErrRefused, exitRefused},
		{client.ErrTLS, exitUsage},               // it is also ErrUnavailable
		{client.ErrUnavailable, exitUnreachable}, // also if --timeout passed
		{context.DeadlineExceeded, exitTimeout},
		{errNotSafe, exitRefused},
		{errNotSafeTogether, exitRefused},
		{backup.ErrNoBackup, exitNotFound},
		{backup.ErrEncrypted, exitUsage},
		{backup.ErrNotEmpty, exitRefused},
		{backup.ErrDamaged, exitStore},
		{backup.ErrNewerVersion, exitStore},
		{backup.ErrStorage, exitStore},
		{cluster.ErrRecoveryRefused, exitRefused},
		{cluster.ErrConfig, exitUsage},
		{cluster.ErrPortInUse, exitUsage},
		{cluster.ErrLocked, exitStore},
		{cluster.ErrNotWritable, exitStore},
		{cluster.ErrNewerFormat, exitStore},
		{cluster.ErrCorrupt, exitStore},
		{cluster.ErrOtherCluster, exitStore},
		{cluster.ErrOtherNode, exitStore},
	} {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	if _, ok := status.FromError(err); ok { // the call broke, which says nothing about an orchestration
		return exitUnreachable
	}
	return exitEnded
}

package server

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/internal/tether"
)

// goWorkerHost is a [Backend] that serves Go workers.
type goWorkerHost interface {
	ConnectGoWorker(ctx context.Context, from workers.Caller, stream tether.Stream) error
}

var _ goWorkerHost = (*cluster.Node)(nil)

// workerService connects Go workers.
type workerService struct {
	reprisev1.UnimplementedWorkerServiceServer
	backend Backend
}

// Work serves a Go worker until it is gone.
func (s *workerService) Work(stream grpc.BidiStreamingServer[reprisev1.WorkFrames, reprisev1.WorkFrames]) error {
	host, ok := s.backend.(goWorkerHost)
	if !ok {
		return status.Error(codes.Unimplemented, "this backend takes no Go workers")
	}
	from, err := workerOf(stream.Context())
	if err != nil {
		return err
	}
	if err := stream.SetHeader(metadata.Pairs(tether.RenewsHeader, "true")); err != nil {
		return err
	}
	frames, stop := tether.TakeTokens(stream.Context(), stream, access.Renew)
	defer stop()
	err = host.ConnectGoWorker(stream.Context(), from, frames)
	if moved, ok := errors.AsType[tether.Moved](err); ok {
		stream.SetTrailer(metadata.Pairs(tether.MovedTrailer, moved.To))
	}
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case errors.Is(err, tether.ErrSilent):
		return fmt.Errorf("%w: the node has not heard from the worker for some seconds", cluster.ErrUnavailable)
	default:
		return err
	}
}

//go:build long

package server

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/intake"
)

// newsFake has one piece of news.
type newsFake struct{ strained bool }

func (f newsFake) Strained() bool { return f.strained }

func (newsFake) Changes(ctx context.Context, seen uint64) (cluster.News, error) {
	if seen > 0 {
		<-ctx.Done()
	}
	return cluster.News{Number: 1}, ctx.Err()
}

func TestOnlyDispensableReadsAreShed(t *testing.T) {
	for _, strained := range []bool{false, true} {
		_, conn := dialWith(t, &fake{newsFake: newsFake{strained}}, Config{})
		for method, read := range map[string]bool{
			reprisev1.RepriseService_GetInstanceDetail_FullMethodName: true,
			reprisev1.RepriseService_StreamHistory_FullMethodName:     true,
			reprisev1.CancelService_CancelInstance_FullMethodName:     false,
			reprisev1.NewsService_WatchChanges_FullMethodName:         false,
		} {
			for _, mark := range []string{"", "true"} {
				err := callBare(metadata.AppendToOutgoingContext(t.Context(), "reprise-dispensable", mark), conn, method, "")
				if shed := status.Code(err) == codes.ResourceExhausted; shed != (strained && read && mark != "") {
					t.Errorf("%s, strained %v, dispensable %q: %v", method, strained, mark, err)
				}
			}
		}
	}
}

func TestDispensableReadsAreBounded(t *testing.T) {
	const method = reprisev1.RepriseService_GetInstanceDetail_FullMethodName
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("reprise-dispensable", "true"))
	s := shedder{backend: &fake{}}
	running := 0
	var oneMore func(context.Context) (any, error)
	oneMore = func(ctx context.Context) (any, error) {
		if running++; running > intake.MaxDispensable {
			return nil, nil
		}
		return s.do(ctx, method, oneMore)
	}
	if _, err := s.do(ctx, method, oneMore); !errors.Is(err, intake.ErrShed) || running != intake.MaxDispensable {
		t.Errorf("%d reads ran at a time, then: %v", running, err)
	}
	// There is room again. If a leader refuses the read, the client must not repeat it either.
	_, err := s.do(ctx, method, func(context.Context) (any, error) { return nil, api.ErrOverloaded })
	if trailer, _ := toStatus(ctx, nil, method, err); !errors.Is(err, api.ErrOverloaded) || resultOf(trailer, err) != "shed" {
		t.Errorf("%v, with the trailer %v", err, trailer)
	}
}

func TestNewsEndsWhenTheServerStops(t *testing.T) {
	s, conn := dialWith(t, &fake{}, Config{})
	stream, err := reprisev1.NewNewsServiceClient(conn).WatchChanges(t.Context(), &reprisev1.WatchChangesRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Stop(t.Context())
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("after the stop: %v", err)
	}
}

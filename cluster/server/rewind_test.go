//go:build long

package server

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition/leader"
)

func (f *fake) Rewind(_ context.Context, r leader.RewindRequest) error { return f.rewind(r) }

func TestRewindInstance(t *testing.T) {
	var got leader.RewindRequest
	answer := error(nil)
	_, conn := dial(t, &fake{rewind: func(r leader.RewindRequest) error { got = r; return answer }})
	c := durabletask.NewTaskHubSidecarServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop", "reprise-request-id", "r1", "reprise-request-time", "5000000000")
	_, err := c.RewindInstance(ctx, &durabletask.RewindInstanceRequest{InstanceId: "i", Reason: wrapperspb.String("mended")})
	want := leader.RewindRequest{
		Instance: leader.InstanceRef{Hub: "shop", ID: "i"}, Reason: "mended", Identity: leader.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0).UTC()},
	}
	if err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
	for _, refusal := range []struct {
		answer error
		code   codes.Code
	}{{leader.ErrNotFound, codes.NotFound}, {fmt.Errorf("%w: it is Running", leader.ErrNotRewindable), codes.FailedPrecondition}} {
		answer = refusal.answer
		if _, err := c.RewindInstance(ctx, &durabletask.RewindInstanceRequest{InstanceId: "i"}); status.Code(err) != refusal.code {
			t.Errorf("%v: %v, want %v", refusal.answer, err, refusal.code)
		}
	}
}

func TestAuditHasTheDecisions(t *testing.T) {
	g := &history.Guard{From: "3", Decisions: []history.Decision{{Choice: history.Ignore, Step: "mail"}}}
	change := wire.FromChange(history.Change{Action: history.Rewind, Undone: history.KeepUndone.AllowRepeats(), Guard: g})
	for _, req := range []any{&reprisev1.StartJobRequest{Change: change}, &durabletask.RewindInstanceRequest{Undone: change.Undone, Guard: change.Guard}} {
		if got, want := subjectOf(req, nil).Change, `undone=keep allow-repeats from="3" ignore="mail"`; got != want {
			t.Errorf("%T: %s, want %s", req, got, want)
		}
	}
}

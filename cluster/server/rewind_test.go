//go:build long

package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

func (f *fake) Rewind(_ context.Context, r api.RewindRequest) error { return f.rewind(r) }

func TestRewindInstance(t *testing.T) {
	var got api.RewindRequest
	answer := error(nil)
	_, conn := dial(t, &fake{rewind: func(r api.RewindRequest) error { got = r; return answer }})
	c := durabletask.NewTaskHubSidecarServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop", "reprise-request-id", "r1", "reprise-request-time", "5000000000")
	_, err := c.RewindInstance(ctx, &durabletask.RewindInstanceRequest{InstanceId: "i", Reason: wrapperspb.String("mended")})
	want := api.RewindRequest{
		Instance: api.InstanceRef{Hub: "shop", ID: "i"}, Reason: "mended", Identity: api.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0).UTC()},
	}
	if err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
	for _, refusal := range []struct {
		answer error
		code   codes.Code
	}{{api.ErrNotFound, codes.NotFound}, {fmt.Errorf("%w: it is Running", api.ErrNotRewindable), codes.FailedPrecondition}} {
		answer = refusal.answer
		if _, err := c.RewindInstance(ctx, &durabletask.RewindInstanceRequest{InstanceId: "i"}); status.Code(err) != refusal.code {
			t.Errorf("%v: %v, want %v", refusal.answer, err, refusal.code)
		}
	}
}

func TestAuditHasTheDecisions(t *testing.T) {
	g := &history.Guard{From: "3", Decisions: []history.Decision{{Choice: history.Ignore, Step: "mail"}}}
	undone := history.KeepUndone.AllowRepeats()
	for _, req := range []any{api.JobParams{Change: history.Change{Undone: undone, Guard: g}}, api.RewindParams{Undone: undone, Guard: g}} {
		got := subjectOf(&operationRequest{value: req}, nil).Change
		if want := `"guard":{"decisions":[{"choice":"ignore","step":"mail"}],"from":"3"},"undone":"keep+repeats"`; !strings.Contains(got, want) {
			t.Errorf("%T: %s, want %s", req, got, want)
		}
	}
	if got := subjectOf(&durabletask.RewindInstanceRequest{Undone: string(undone)}, nil).Change; got != "undone=keep allow-repeats" {
		t.Errorf("in the Durable Task protocol: %s", got)
	}
}

package client

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// newsNode sends one notice, and then it stops.
type newsNode struct {
	reprisev1.UnimplementedNewsServiceServer
	notice string
}

func (n newsNode) WatchChanges(_ *reprisev1.WatchChangesRequest, out grpc.ServerStreamingServer[reprisev1.WatchChangesResponse]) error {
	if err := out.Send(&reprisev1.WatchChangesResponse{Notices: []string{n.notice}}); err != nil {
		return err
	}
	return status.Error(codes.Unavailable, "stopping")
}

func TestChangesGoOnAtAnotherNode(t *testing.T) {
	c := connect(t, []*fakeNode{{newsNode: newsNode{notice: "a"}}, {newsNode: newsNode{notice: "b"}}})
	var got []string
	for news, err := range c.Changes(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if got = append(got, news.Notices...); len(got) == 2 {
			break
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("notices: %q", got)
	}
}

// sheddingNode refuses to say the status of an instance.
func sheddingNode() *fakeNode {
	return &fakeNode{detail: func(ctx context.Context) (*reprisev1.GetInstanceDetailResponse, error) {
		if err := grpc.SetTrailer(ctx, metadata.Pairs("reprise-error", "shed")); err != nil {
			return nil, err
		}
		return nil, status.Error(codes.ResourceExhausted, "busy")
	}}
}

func TestShedReadIsNotRepeated(t *testing.T) {
	n := sheddingNode()
	_, err := connect(t, []*fakeNode{n}).Status(Dispensable(t.Context()), "a")
	if calls := n.calls(); !errors.Is(err, ErrShed) || len(calls) != 1 || len(calls[0].Get("reprise-dispensable")) != 1 {
		t.Errorf("%v, after %v", err, calls)
	}
}

func TestInTaskHub(t *testing.T) {
	n := sheddingNode()
	c := connect(t, []*fakeNode{n})
	if _, err := c.InTaskHub("a\nb").Status(t.Context(), "a"); !errors.Is(err, ErrInvalid) {
		t.Errorf("an invalid task hub: %v", err)
	}
	for want, c := range map[string]*Client{"orders": c.InTaskHub("orders"), "default": c} {
		_, err := c.Status(t.Context(), "a")
		if calls := n.calls(); !errors.Is(err, ErrShed) || calls[len(calls)-1].Get("taskhub")[0] != want {
			t.Errorf("in %s: %v, after %v", want, err, calls)
		}
	}
}

func TestCallWithoutItsTokenIsNotSent(t *testing.T) {
	n := sheddingNode()
	c := connect(t, []*fakeNode{n}, WithTokenFrom(func(context.Context) (string, error) { return "", errors.New("no visitor") }))
	if _, err := c.Status(t.Context(), "a"); !errors.Is(err, ErrUnauthenticated) || len(n.calls()) > 0 {
		t.Errorf("%v, after %v", err, n.calls())
	}
}

package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// A start that a limit refuses is not repeated. Its caller learns when to try again.
func TestLimited(t *testing.T) {
	for text, want := range map[string]time.Duration{"200ms": 200 * time.Millisecond, "soon": time.Second} {
		got := classify(t.Context(), status.Error(codes.ResourceExhausted, "said"), metadata.Pairs("reprise-error", "limited", "reprise-retry-after", text))
		var limited *LimitedError
		if !errors.As(got.err, &limited) || limited.RetryAfter != want || got.again || !errors.Is(got.err, ErrLimited) || got.err.Error() != "said" {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

// hubsOf04 answers like a node of release 0.4.
type hubsOf04 struct {
	reprisev1.UnimplementedTaskHubServiceServer
}

func (hubsOf04) SetTaskHub(_ context.Context, m *reprisev1.SetTaskHubRequest) (*reprisev1.SetTaskHubResponse, error) {
	if slices.Contains(m.GetUpdateMask().GetPaths(), string(history.HubRetainEntities)) {
		return nil, status.Error(codes.InvalidArgument, "task hubs have no such setting")
	}
	return &reprisev1.SetTaskHubResponse{}, nil
}

func (*fakeNode) DescribeCluster(context.Context, *reprisev1.DescribeClusterRequest) (*reprisev1.DescribeClusterResponse, error) {
	return &reprisev1.DescribeClusterResponse{FormatLevel: 5}, nil
}

func TestNewSettingAsksForAnUpgrade(t *testing.T) {
	c := connect(t, []*fakeNode{{}})
	err := c.SetTaskHub(t.Context(), "h", &history.HubSettings{Retain: history.Retention{Entities: time.Hour}})
	if !errors.Is(err, ErrNotSupported) || !strings.Contains(err.Error(), "reprise cluster upgrade") {
		t.Errorf("a new setting: %v", err)
	}
	if err := c.SetTaskHub(t.Context(), "h", &history.HubSettings{Archive: "/a", EncryptTo: "age1"}); err != nil {
		t.Errorf("settings that 0.4 knows: %v", err)
	}
}

package client

import (
	"context"
	"iter"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// News says that something in the cluster may have changed.
type News struct {
	// Notices say what is wrong now, such as "Node n2 is down." and "Partition 3 has no leader."
	Notices []string `json:"notices"`
}

// Changes tells a program that shows the cluster when to look again. It yields at once, and then within
// 200 ms after something was committed in any task hub, or a node or a leader came or went. It does not poll.
//
// Changes yields at most ten times a second. A slow loop gets only the newest news, so a loop that reads
// after each yield misses no change. If a node dies, another one continues. An error ends the loop:
// [ErrUnavailable], [ErrDenied], or that of the context.
func (c *Client) Changes(ctx context.Context) iter.Seq2[News, error] {
	return func(yield func(News, error) bool) {
		what := c.general("changes", "watch the cluster")
		what.long = true
		stop := false
		err := c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
			ctx, cancel := context.WithCancel(ctx)
			stream, err := reprisev1.NewNewsServiceClient(conn).WatchChanges(ctx, &reprisev1.WatchChangesRequest{}, opts...)
			if err != nil {
				cancel()
				return err
			}
			news := newestOf(stream)
			defer news.wait()
			defer cancel()
			for m := range news.came {
				if stop = !yield(News{Notices: append([]string{}, m.GetNotices()...)}, nil); stop {
					return nil
				}
			}
			return news.err
		})
		if err != nil && !stop {
			yield(News{}, err)
		}
	}
}

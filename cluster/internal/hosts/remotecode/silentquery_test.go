package remotecode

import (
	"context"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// The query leaves a silent worker for another one, which cannot run it either. The router must try again.
func TestQueryOfASilentWorkerMayBeRepeated(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		silent := w.join("w1", "1", bindJoins(), 0)
		in := w.start("i")
		w.join("w2", "2", reprise.NewRegistry(), 0)
		w.mu.Lock()
		silent.serve = func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		w.mu.Unlock()
		_, err := w.Query(t.Context(), contract.Inquiry{Query: history.SagaQuery, Execution: contract.EpisodeRequest{
			Key: in.key, Name: "joins", Episodes: 1,
			History: func(context.Context) ([]history.Event, error) { return in.rows[0], nil },
		}})
		if !rpc.Retryable(err) {
			t.Errorf("got %v, want an error after which the query is repeated", err)
		}
	})
}

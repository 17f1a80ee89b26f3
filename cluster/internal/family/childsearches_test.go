package family

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestCallersShareTheNextSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var searches childSearches
		var callers sync.WaitGroup
		asked := make(chan wantedChildren)
		call := func(ctx context.Context, parent history.InstanceID, created history.Period, want error) {
			callers.Go(func() {
				_, err := searches.do(ctx, "hub", wantedChildren{parent: created}, func(_ context.Context, _ history.TaskHub, w wantedChildren) (map[history.InstanceID][]child, error) {
					asked <- w
					return nil, nil
				})
				if !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", parent, err, want)
				}
			})
			synctest.Wait()
		}
		at := func(second int64) time.Time { return time.Unix(second, 0) }
		impatient, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		call(t.Context(), "a", history.Period{}, nil)
		call(impatient, "b", history.Period{}, context.Canceled)
		call(t.Context(), "c", history.Period{From: at(1), To: at(3)}, nil)
		call(t.Context(), "c", history.Period{From: at(2), To: at(4)}, nil)
		call(t.Context(), "d", history.Period{From: at(5)}, nil)
		call(t.Context(), "d", history.Period{To: at(6)}, nil)
		for _, want := range []wantedChildren{{"a": {}}, {"b": {}, "c": {From: at(1), To: at(4)}, "d": {}}} {
			if got := <-asked; !maps.Equal(got, want) {
				t.Errorf("searched for %v, want %v", got, want)
			}
			synctest.Wait()
			giveUp()
		}
		if _, forB := (<-asked)["b"]; forB { // the others search again
			t.Error("searched for a caller who has given up")
		}
		go func() {
			for range asked {
			}
		}()
		callers.Wait()
		close(asked)
		if len(searches.latest) > 0 {
			t.Errorf("kept %v", searches.latest)
		}
	})
}

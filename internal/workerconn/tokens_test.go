package workerconn

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestANewTokenIsTriedUntilTheNodeKnowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tried []string
		worker, node := Pipe(t.Context())
		node, stop := TakeTokens(t.Context(), node, func(_ context.Context, token string) error {
			if tried = append(tried, token); len(tried) < 3 {
				return errors.New("unknown")
			}
			return nil
		})
		conn := New(t.Context(), node)
		go conn.Run(Handlers{})
		for _, token := range []string{"a", "b", "c"} {
			if err := worker.Send(NewToken(token)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		time.Sleep(6 * renewPause) // simulated
		if stop(); !slices.Equal(tried, []string{"a", "c", "c"}) || conn.Reason() != nil {
			t.Errorf("tried %v; the connection: %v", tried, conn.Reason())
		}
	})
}

package reprisetest

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// saltedCodec puts random bytes before the JSON.
type saltedCodec struct{}

func (saltedCodec) Encode(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	return append([]byte(rand.Text()[:8]), data...), err
}

func (saltedCodec) Decode(data []byte, v any) error {
	return json.Unmarshal(data[min(8, len(data)):], v)
}

// The client has the codec of the registry. Explore works although no input has the same bytes twice.
func TestRewindWithTheCodecOfTheRegistry(t *testing.T) {
	order := reprise.NewOrchestrator[int, int]("salted.order")
	reserve := reprise.NewActivity[int, int]("salted.reserve")
	charge := reprise.NewActivity[int, int]("salted.charge")
	t.Setenv("REPRISETEST_SEED", cmp.Or(os.Getenv("REPRISETEST_SEED"), fmt.Sprint(dose.Seed(1))))
	Explore(t, func(t testing.TB) {
		var mu sync.Mutex // guards keys and repaired
		keys, repaired := map[string]bool{}, false
		r := reprise.NewRegistry(reprise.WithCodec(saltedCodec{}))
		reprise.Bind(r, order, func(o *reprise.Orchestration, n int) (int, error) {
			_, failed := reserve.Call(o, n)
			paid, err := charge.Call(o, n)
			return paid, errors.Join(failed, err)
		})
		reprise.Bind(r, reserve, func(_ context.Context, n int) (int, error) {
			mu.Lock()
			defer mu.Unlock()
			if !repaired {
				return 0, reprise.NewError("refused", "out of stock")
			}
			return n, nil
		})
		reprise.Bind(r, charge, func(ctx context.Context, n int) (int, error) {
			mu.Lock()
			defer mu.Unlock()
			keys[reprise.Attempt(ctx).Key] = true
			return 2 * n, nil
		})
		c := Start(t, r).Client()
		h, err := client.Run(t.Context(), c, order, 21, client.WithID("order"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(t.Context()); err == nil {
			t.Fatal("the order has not failed")
		}
		mu.Lock()
		repaired = true
		mu.Unlock()
		again := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: reserve.Name()}}}
		if err := c.RewindWith(t.Context(), "order", client.RewindOptions{Guard: again}); err != nil {
			t.Fatal(err)
		}
		paid, err := h.Result(t.Context())
		mu.Lock()
		defer mu.Unlock()
		if paid != 42 || err != nil || len(keys) != 1 {
			t.Errorf("paid %d with the keys %v, %v", paid, keys, err)
		}
	}, Runs(5))
}

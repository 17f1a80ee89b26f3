package route

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// Ask calls another node with a control message, and waits for at most three seconds.
func Ask(ctx context.Context, r *rpc.Endpoint, to peer.NodeID, method peer.Method, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return r.Call(ctx, to, method, body)
}

// MustJSON encodes a control message. It panics if the type cannot be encoded.
func MustJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("cluster: encode %T: %v", v, err)) // it has only encodable fields
	}
	return b
}

// InParallel calls do for all numbers below count at the same time, and returns all errors.
func InParallel(count int, do func(int) error) error {
	errs := make([]error, count)
	var wg sync.WaitGroup
	for i := range count {
		wg.Go(func() { errs[i] = do(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

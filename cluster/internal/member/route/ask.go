package route

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
)

// MustJSON encodes a value of our own. It panics if the type cannot be encoded.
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

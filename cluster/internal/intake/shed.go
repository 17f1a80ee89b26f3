package intake

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
)

// MaxDispensable is how many dispensable reads a [Shedder] runs at a time, without those that only wait.
const MaxDispensable = 64

// ErrShed refuses a dispensable read.
var ErrShed = api.Errorf(api.CodeShed, "the cluster is busy and does its own work first; try again later")

// Shedder refuses the reads that callers can do without, before other calls suffer. It is safe for concurrent use.
type Shedder struct{ running atomic.Int64 }

// Do does a dispensable read, unless too many run or the cluster is strained. A read that waits does not count.
func (s *Shedder) Do(ctx context.Context, waits, strained bool, read func(context.Context) (any, error)) (any, error) {
	if !waits {
		defer s.running.Add(-1)
		if s.running.Add(1) > MaxDispensable {
			return nil, ErrShed
		}
	}
	if strained {
		return nil, ErrShed
	}
	answer, err := read(ctx)
	if errors.Is(err, api.ErrOverloaded) { // clients would repeat the call
		err = fmt.Errorf("%w: %w", err, ErrShed)
	}
	return answer, err
}

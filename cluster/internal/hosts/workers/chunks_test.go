package workers

import (
	"errors"
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/api/durabletask"
)

func TestChunksOfAllWorkersShareABound(t *testing.T) {
	p := &Pool{byToken: make(map[string]*lease)}
	chunk := &durabletask.OrchestratorResponse{IsPartial: true, InstanceId: string(make([]byte, maxChunkBytes*3/4))}
	for i, fits := range []bool{true, true, false} {
		le := &lease{link: &link{}, token: fmt.Sprint(i)}
		p.byToken[le.token] = le
		if _, err := p.join(le, chunk); errors.Is(err, errPartial) != fits {
			t.Errorf("the chunk of worker %d: %v", i, err)
		}
	}
}

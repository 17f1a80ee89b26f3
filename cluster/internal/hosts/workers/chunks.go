package workers

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/oversized"
	"github.com/reprise-run/reprise/internal/wire"
)

// chunks collects an answer that comes in parts. The .NET SDK divides large ones.
type chunks struct {
	joined       *durabletask.OrchestratorResponse
	count, bytes int
}

// maxChunkBytes bounds the incomplete answers of one worker, and maxChunkBytesOfNode those of all.
const maxChunkBytes, maxChunkBytesOfNode = maxItemBytes, 2 * maxItemBytes

// errPartial says that the answer is not complete yet.
var errPartial = errors.New("more chunks follow")

// join adds a message to the chunks of a lease. After the last one it returns the whole answer.
func (p *Pool) join(le *lease, m *durabletask.OrchestratorResponse) (*durabletask.OrchestratorResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c, index := &le.chunks, le.chunks.count
	if m.GetChunkIndex() != nil {
		index = int(m.GetChunkIndex().GetValue())
	}
	switch {
	case index < c.count || p.byToken[le.token] == nil || c.joined != nil && !c.joined.GetIsPartial():
		return nil, errPartial // it was sent twice, or too late
	case index > c.count:
		return nil, fmt.Errorf("chunk %d came before chunk %d", index, c.count)
	case index == 0 && !m.GetIsPartial():
		return m, nil
	case index == 0:
		c.joined = &durabletask.OrchestratorResponse{}
	}
	encoded, err := proto.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("measure the chunk: %w", err)
	}
	size := len(encoded) + wire.PartBytes*wire.CountParts(encoded, m.ProtoReflect().Descriptor())
	if c.bytes+size > maxChunkBytes {
		c.joined = &durabletask.OrchestratorResponse{InstanceId: m.GetInstanceId()}
		oversized.Fail(c.joined, fmt.Sprintf("%d bytes in its first %d chunks; at most %d are allowed", c.bytes+size, c.count+1, maxChunkBytes))
		return c.joined, nil
	}
	if le.link.chunkBytes+size > maxChunkBytes { // it may fit when the others are complete
		return nil, fmt.Errorf("the worker's incomplete answers have more than %d bytes together", maxChunkBytes)
	}
	if p.chunkBytes+size > maxChunkBytesOfNode {
		return nil, fmt.Errorf("the incomplete answers of the node's workers have more than %d bytes together", maxChunkBytesOfNode)
	}
	p.chunkBytes += size
	c.count, c.bytes, le.link.chunkBytes = c.count+1, c.bytes+size, le.link.chunkBytes+size
	proto.Merge(c.joined, m)
	if c.joined.IsPartial = m.GetIsPartial(); m.GetIsPartial() {
		return nil, errPartial
	}
	return c.joined, nil
}

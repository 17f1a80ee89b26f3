package workers

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

const (
	// pastChunkBytes bounds a chunk of a history, unless it has a single event.
	pastChunkBytes = 256 << 10
	// chunkEventsField is the number of the events in HistoryChunk.
	chunkEventsField protowire.Number = 1
)

// past are the past events of an item. An old leader or a late worker may still have an earlier item of the instance.
type past struct {
	Events []byte
	Epoch  uint64 // 0: there is no item
	Number uint64 `msgpack:",omitempty"`
	holder Caller
}

func (p past) isBefore(other past) bool {
	return p.Epoch < other.Epoch || p.Epoch == other.Epoch && p.Number < other.Number
}

// StreamPast sends the past events of the item that a worker has for an instance. The stored history would not
// do: it may lack the last episodes, which are not committed yet.
func (p *Pool) StreamPast(ctx context.Context, from Caller, id history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	events, err := p.findPast(ctx, from, itemKey{Hub: from.Hub, Kind: history.OrchestratorWork, Instance: id})
	for err == nil && len(events) > 0 {
		var chunk []byte
		for len(events) > 0 {
			tag := protowire.SizeTag(pastEventsField)
			event, n := protowire.ConsumeBytes(events[tag:])
			if n < 0 {
				return fmt.Errorf("decode the history of %q: %w", id, protowire.ParseError(n))
			}
			if len(chunk) > 0 && len(chunk)+n > pastChunkBytes {
				break
			}
			chunk, events = protowire.AppendBytes(protowire.AppendTag(chunk, chunkEventsField, protowire.BytesType), event), events[tag+n:]
		}
		m := &durabletask.HistoryChunk{}
		m.ProtoReflect().SetUnknown(chunk) // is written as it is
		err = send(m)
	}
	return err
}

func (p *Pool) findPast(ctx context.Context, from Caller, key itemKey) ([]byte, error) {
	newest := p.pastHere(key)
	if newest.holder == from {
		return newest.Events, nil
	}
	for _, node := range p.directory.otherNodes(key.Hub) {
		there, err := methodPast.Call(ctx, p.cfg.RPC.Within(p.cfg.StepTimeout), node, key)
		if err != nil {
			return nil, fmt.Errorf("%w: find the work item: %w", rpc.ErrUnavailable, err)
		}
		if newest.isBefore(there) {
			newest = there
		}
	}
	if newest.Epoch == 0 {
		return nil, fmt.Errorf("%w: no worker has a work item of %q any more", api.ErrNotFound, key.Instance)
	}
	return newest.Events, nil
}

func (p *Pool) handlePast(_ context.Context, _ peer.NodeID, key itemKey) (past, error) {
	return p.pastHere(key), nil
}

func (p *Pool) pastHere(key itemKey) (newest past) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, le := range p.byKey[key] {
		if its := (past{le.Past, le.Epoch, le.Number, le.link.caller}); le.wanted() && !its.isBefore(newest) {
			newest = its
		}
	}
	return newest
}

package server

import (
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Limits for a chunk of a history.
const (
	chunkBytes  = 256 << 10
	chunkEvents = 500
)

// streamHistory sends a history in chunks. All of them are of the same execution, even if the
// instance continues as new meanwhile.
func streamHistory(b Backend, m *durabletask.StreamInstanceHistoryRequest, out grpc.ServerStreamingServer[durabletask.HistoryChunk], ours bool) error {
	ctx := out.Context()
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return err
	}
	req := api.HistoryRequest{Instance: ref, Run: run(ctx), Execution: history.ExecutionID(m.GetExecutionId().GetValue()), Earlier: true}
	req.Outline = omitsPayloads(ctx) // the store has a repeated input once, and a read would make a copy for each event
	chunk, size := &durabletask.HistoryChunk{}, 0
	convert := (&wire.SDKHistory{Instance: ref.ID}).Next
	if ours {
		convert = func(e history.Event) (*durabletask.HistoryEvent, error) { return wire.FromEvent(e, ref.ID) }
	}
	for {
		page, err := b.History(ctx, req)
		if err != nil {
			return fmt.Errorf("read history of %q: %w", ref.ID, err)
		}
		if ours && req.FromEpisode == 0 {
			if err := out.SetHeader(metadata.Pairs(api.HistoryKey, string(page.Execution))); err != nil {
				return err
			}
		}
		for _, e := range page.Events {
			if req.Outline {
				e = eventWithoutPayloads(e)
			}
			w, err := convert(e)
			if err != nil {
				return fmt.Errorf("read history of %q: %w", ref.ID, err)
			}
			if w == nil {
				continue
			}
			if end := w.GetExecutionCompleted(); end != nil && !ours {
				showStatus(ctx, &end.OrchestrationStatus)
			}
			chunk.Events = append(chunk.Events, w)
			if size += proto.Size(w); size >= chunkBytes || len(chunk.Events) >= chunkEvents {
				if err := out.Send(chunk); err != nil {
					return err
				}
				chunk, size = &durabletask.HistoryChunk{}, 0
			}
		}
		if page.NextEpisode == 0 {
			break
		}
		req.Execution, req.FromEpisode = page.Execution, page.NextEpisode
	}
	if len(chunk.Events) == 0 {
		return nil
	}
	return out.Send(chunk)
}

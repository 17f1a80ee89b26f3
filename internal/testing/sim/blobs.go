//go:build long

package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// A run of deliver lets one child write a blob and another one read it, mostly in other partitions. Its result is the
// input for a later reader. The collector comes by about once a minute.
var (
	deliver   = reprise.NewOrchestrator[recording, tape]("sim.deliver")
	recordRun = reprise.NewOrchestrator[recording, tape]("sim.record-run")
	playRun   = reprise.NewOrchestrator[tape, reprise.None]("sim.play-run")
	record    = reprise.NewActivity[recording, tape]("sim.record", reprise.Retry(1000, 100*time.Millisecond))
	play      = reprise.NewActivity[tape, reprise.None]("sim.play", reprise.Retry(1000, 100*time.Millisecond))
)

// recording stands for the content of a blob.
type recording struct {
	Seed  uint64
	Bytes int
}

func (r recording) content() []byte {
	content, rng := make([]byte, r.Bytes), rand.New(rand.NewPCG(r.Seed, 6))
	for i := range content {
		content[i] = byte(rng.Uint32())
	}
	return content
}

// tape is a blob, and what it must have.
type tape struct {
	Blob reprise.Blob
	Of   recording
}

func bindBlobs(r *reprise.Registry) {
	reprise.Bind(r, record, func(ctx context.Context, of recording) (tape, error) {
		b, err := reprise.WriteBlob(ctx, bytes.NewReader(of.content()))
		if err == nil && !pause(ctx, time.Duration(of.Seed%4000)*time.Millisecond) { // only this attempt knows the name
			err = ctx.Err()
		}
		return tape{b, of}, err
	})
	reprise.Bind(r, play, func(ctx context.Context, t tape) (none reprise.None, _ error) {
		in, err := t.Blob.Open(ctx)
		if err != nil {
			return none, err
		}
		defer in.Close()
		content, err := io.ReadAll(in)
		if err == nil && !bytes.Equal(content, t.Of.content()) {
			err = reprise.NonRetryable(errors.New("the blob has another content"))
		}
		return none, err
	})
	reprise.Bind(r, recordRun, func(o *reprise.Orchestration, of recording) (tape, error) { return record.Call(o, of) })
	reprise.Bind(r, playRun, func(o *reprise.Orchestration, t tape) (reprise.None, error) { return play.Call(o, t) })
	reprise.Bind(r, deliver, func(o *reprise.Orchestration, of recording) (tape, error) {
		t, err := recordRun.Call(o, of)
		if err == nil {
			_, err = playRun.Call(o, t)
		}
		return t, err
	})
}

// deliverBlobs starts one run after the other until ctx ends. It purges every other one, so that blobs are deleted.
func (c *client) deliverBlobs(ctx context.Context) {
	for i := 0; pause(ctx, time.Duration(c.rng.IntN(2000))*time.Millisecond); i++ {
		if !c.hasNewestLevel.Load() {
			continue
		}
		of := recording{c.rng.Uint64() >> 12, c.rng.IntN(2 << 10)}
		if i%8 == 0 { // it has two pieces, and is purged
			of.Bytes += history.BlobPieceBytes
		}
		ref, ok := c.startIn("sim", "tape-", deliver.Name(), of)
		if !ok {
			continue
		}
		var got api.Instance
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true})
			return err
		})
		if err != nil || got.Status != history.Completed || i%2 == 1 {
			c.mu.Lock()
			c.delivered = append(c.delivered, ref)
			c.mu.Unlock()
			continue
		}
		purge := api.PurgeRequest{Instance: ref, Identity: c.identity()}
		_, _ = c.ask(&purge.Identity, func(ctx context.Context, node caller) error { // nobody asks for the run again
			_, err := node.Purge(ctx, purge, true)
			return err
		})
	}
}

// checkBlobs reads the blob of each run that was not purged once more (G58).
func (l *workload) checkBlobs() {
	c := l.client(58, 58)
	completes := func(ref api.InstanceRef) (output json.RawMessage) {
		got, err := c.awaitEnd(ref)
		if err != nil || got.Status != history.Completed {
			l.complain("G58: %s, which needs a blob, is %v: %v, failure %+v", ref.ID, got.Status, err, got.Failure)
			return nil
		}
		return json.RawMessage(got.Output)
	}
	for _, ref := range l.delivered {
		if l.enough() {
			return
		}
		if t := completes(ref); t != nil {
			again, _ := c.startIn("sim", "again-", playRun.Name(), t) // completes complains if it is missing
			completes(again)
		}
	}
}

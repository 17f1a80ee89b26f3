package bench

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

var (
	// blobSequence is like passingSequence, but each payload is a blob (W11B).
	blobSequence = reprise.NewOrchestrator[reprise.Blob, reprise.Blob]("bench.blob-sequence")
	blobStep     = reprise.NewActivity[reprise.Blob, reprise.Blob]("bench.blob-step")
)

const blobSteps = 5

func init() { badDayCode = append(badDayCode, bindBlobs) }

func bindBlobs(r *reprise.Registry) {
	reprise.Bind(r, blobSequence, func(o *reprise.Orchestration, b reprise.Blob) (_ reprise.Blob, err error) {
		for i := 0; i < blobSteps && err == nil; i++ {
			b, err = blobStep.Call(o, b)
		}
		return b, err
	})
	reprise.Bind(r, blobStep, func(ctx context.Context, b reprise.Blob) (reprise.Blob, error) {
		in, err := b.Open(ctx)
		if err != nil {
			return "", err
		}
		defer in.Close()
		text := make([]byte, b.Size())
		if _, err := io.ReadFull(in, text); err != nil {
			return "", err
		}
		return reprise.WriteBlob(ctx, strings.NewReader(noise(string(text[:min(len(text), 32)]), len(text))))
	})
}

// BenchmarkW11B does the work of W11P: the client writes the input and reads the result, and each step does both.
func BenchmarkW11B(b *testing.B) {
	c, api := startForPayloads(b)
	w := workload{name: "W11B", steps: blobSteps, once: func(ctx context.Context, api *client.Client) error {
		in, err := api.WriteBlob(ctx, strings.NewReader(newNoise(*payloadFlag)))
		if err != nil {
			return err
		}
		out, err := client.Execute(ctx, api, blobSequence, in)
		if err != nil {
			return err
		}
		r, err := api.OpenBlob(ctx, out)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.CopyN(io.Discard, r, in.Size())
		return err
	}}
	for _, n := range concurrencies(b, 64) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) { keep(b, measure(b, c, api, w, n)) })
	}
}

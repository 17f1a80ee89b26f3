//go:build long

package server

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// ownZip is a compression that the node's program has registered.
type ownZip struct{}

func (ownZip) Name() string { return "own-zip" }
func (ownZip) Compress(w io.Writer) (io.WriteCloser, error) {
	return gzip.NewWriterLevel(w, gzip.BestSpeed)
}
func (ownZip) Decompress(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }

func init() { encoding.RegisterCompressor(ownZip{}) }

func TestCompressedRequests(t *testing.T) {
	b := answered{answers: make(chan workers.Answer, 1)}
	_, conn := dial(t, &fake{others: others{b}})
	api, zip := durabletask.NewTaskHubSidecarServiceClient(conn), grpc.UseCompressor(ownZip{}.Name())
	for _, size := range []int{10, 1 << 20, MaxMessageBytes + 1} {
		answer := &durabletask.ActivityResponse{InstanceId: "a", Result: wrapperspb.Bytes(make([]byte, size)), CompletionToken: "item@n1"}
		if _, err := api.CompleteActivityTask(t.Context(), answer, zip); err != nil {
			t.Fatalf("an answer of %d bytes: %v", size, err)
		}
		got := <-b.answers
		m := got.Message.(*durabletask.ActivityResponse)
		failed := m.GetFailureDetails().GetErrorType() == history.FailureTooLarge
		if got.Token != "item@n1" || failed != (size > MaxMessageBytes) || !failed && len(m.GetResult().GetValue()) != size {
			t.Errorf("of %d bytes, the node gets %d, the token %q and the failure %v", size, len(m.GetResult().GetValue()), got.Token, m.GetFailureDetails())
		}
	}
	if _, err := api.RaiseEvent(t.Context(), eventOf(MaxMessageBytes+1), zip); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("an event that is too large: %v", err)
	}
}

// stalledStream has the first part of a compressed request. The rest never comes.
type stalledStream struct {
	grpc.ServerTransportStream
	ctx  context.Context
	sent *bytes.Buffer
}

func (stalledStream) RecvCompress() string { return ownZip{}.Name() }

func (stalledStream) ReadMessageHeader(header []byte) error {
	header[0] = 1
	binary.BigEndian.PutUint32(header[1:], 1<<20)
	return nil
}

func (s stalledStream) Read(n int) (mem.BufferSlice, error) {
	if n > s.sent.Len() {
		<-s.ctx.Done()
		return nil, s.ctx.Err()
	}
	return mem.BufferSlice{mem.SliceBuffer(s.sent.Next(n))}, nil
}

func TestAStalledCompressedRequestMakesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := stalledStream{ctx: t.Context(), sent: new(bytes.Buffer)}
		if _, err := io.CopyN(gzip.NewWriter(stream.sent), rand.NewChaCha8([32]byte{}), 1<<19); err != nil {
			t.Fatal(err)
		}
		r := &requestReader{ctx: grpc.NewContextWithServerTransportStream(t.Context(), stream)}
		r.Server = &Server{inflating: make(chan struct{}, 1)}
		ended := make(chan error, 1)
		go func() { ended <- r.read(new(durabletask.RaiseEventRequest)) }()
		if synctest.Wait(); len(r.inflating) != 1 {
			t.Fatal("it is not read as a large one")
		}
		time.Sleep(2 * pieceTimeout) // simulated
		if len(r.inflating) != 0 || status.Code(<-ended) != codes.DeadlineExceeded {
			t.Error("it keeps all other large compressed requests out")
		}
	})
}

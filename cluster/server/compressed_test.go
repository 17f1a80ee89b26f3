//go:build long

package server

import (
	"compress/gzip"
	"io"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/workers"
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
	_, conn := dial(t, &fake{WorkBackend: b})
	api, zip := durabletask.NewTaskHubSidecarServiceClient(conn), grpc.UseCompressor(ownZip{}.Name())
	for _, bytes := range []int{10, 1 << 20, MaxMessageBytes + 1} {
		answer := &durabletask.ActivityResponse{InstanceId: "a", Result: wrapperspb.Bytes(make([]byte, bytes)), CompletionToken: "item@n1"}
		if _, err := api.CompleteActivityTask(t.Context(), answer, zip); err != nil {
			t.Fatalf("an answer of %d bytes: %v", bytes, err)
		}
		got := <-b.answers
		m := got.Message.(*durabletask.ActivityResponse)
		failed := m.GetFailureDetails().GetErrorType() == history.FailureTooLarge
		if got.Token != "item@n1" || failed != (bytes > MaxMessageBytes) || !failed && len(m.GetResult().GetValue()) != bytes {
			t.Errorf("of %d bytes, the node gets %d, the token %q and the failure %v", bytes, len(m.GetResult().GetValue()), got.Token, m.GetFailureDetails())
		}
	}
	if _, err := api.RaiseEvent(t.Context(), eventOf(MaxMessageBytes+1), zip); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("an event that is too large: %v", err)
	}
}

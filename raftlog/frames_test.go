package raftlog

import (
	"bytes"
	"context"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
)

// After an error, the network may still be sending the message.
func TestFailedMessageIsNotWrittenAgain(t *testing.T) {
	store := &logStore{transit: newTransit(64 << 20)}
	sender := &transport{run: &raftRun{group: &Group{log: &groupLog{store: store}}}}
	encode := func(fill byte) ([]byte, func(error)) {
		request := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1, Data: bytes.Repeat([]byte{fill}, 4*memory.MinBufferBytes)}}}
		body, answered, err := sender.encodeEntries(t.Context(), "01@b", request, peer.Normal)
		if err != nil {
			t.Fatal(err)
		}
		if want := encodeAppend(sender.frame("01@b"), request); !bytes.Equal(body, want) {
			t.Fatal("a message in a buffer that was used before differs from one in a new buffer")
		}
		return body, answered
	}
	for _, err := range []error{context.Canceled, peer.ErrUnreachable} {
		body, answered := encode(1)
		want := bytes.Clone(body)
		answered(err)
		for fill := range byte(3) {
			_, answered := encode(2 + fill)
			answered(nil)
		}
		if !bytes.Equal(body, want) {
			t.Errorf("the message has changed after the error %q", err)
		}
	}
}

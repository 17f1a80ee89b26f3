package api

import "github.com/reprise-run/reprise/history"

// StreamRequest asks for the next items of a stream.
type StreamRequest struct {
	Instance InstanceRef
	Run      Run
	Stream   string
	After    history.StreamCursor
	// FinalOnly leaves out retractions, and stops before the first item that may still be retracted.
	FinalOnly bool
	// Wait makes the call return only with items, or at the end of the stream.
	Wait bool
	// Epoch is that of the page before, or 0.
	Epoch uint64
}

// StreamPage is a part of a stream. Its size is bounded.
type StreamPage struct {
	Items []history.StreamItem
	// Next is where to go on. It is also past the items that were skipped.
	Next history.StreamCursor
	// More says that the page is full: there may be more to read at once.
	More bool
	// Ended says that the instance has ended, and that nothing follows this page.
	Ended bool
	// Epoch and Run go into the next request.
	Epoch uint64
	Run   Run
}

// StreamsRequest asks for the streams of an instance.
type StreamsRequest struct {
	Instance InstanceRef
	Run      Run
}

// WriteRequest adds items of an attempt on a worker of the Durable Task protocol to a stream.
type WriteRequest struct {
	Token  history.AttemptToken
	Stream string
	// Index is how many items the attempt has written before, to all its streams. So a second copy adds nothing.
	Index int64
	Items []history.Payload
}

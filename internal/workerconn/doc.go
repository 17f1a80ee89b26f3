// Package workerconn is the connection between a Go worker and its node. It carries calls and notes on one gRPC stream.
//
// A call waits for its answer, and its handler has a goroutine of its own. A note gets no answer. Notes are
// handled one after the other, in the order in which they were sent. Frames that are ready together share a message.
// Nothing is repeated: what is under way when the stream ends may or may not have arrived.
package workerconn

// Package intake admits the calls of clients within a node's memory budget, for gRPC and HTTP alike. It also
// reads their metadata, which HTTP has as headers, and sheds the reads that callers can do without.
//
// A call that does not fit is refused before anything is done. A large request waits a moment for room first,
// and is read from the network only when it has that.
package intake

// Package remotecode runs user code on the node that leads an instance or, if that does not bind the code, on
// another host: a node or a Go worker. It chooses the host, and remembers which one keeps each execution. Package
// internal/steps has the protocol.
package remotecode

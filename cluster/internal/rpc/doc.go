// Package rpc lets the nodes of a cluster call each other, with deadlines, cancellation and
// errors that keep their identity.
package rpc

// Package rpc lets the nodes of a cluster call each other, with deadlines, cancellation and
// errors that keep their identity.
//
// This package is not for users, though it stays compatible: call a cluster with package
// client.
package rpc

// Package rpc lets the nodes of a cluster call each other, with deadlines, cancellation and
// errors that keep their identity.
//
// Declare a call as a [Method]. The few calls that each step makes have encoders of their own, and use the bytes of
// [Endpoint.Call] and [Endpoint.Handle].
package rpc

// Package oversized turns the answer of a worker that is too large into a failure of its work. That is an answer of
// the Durable Task protocol, too, so it reaches the leader like any other.
package oversized

// Package host runs the code of a program in TypeScript or Python, its guest, as a Go worker. It is also the guest's
// client. So the rules of orchestrations, failover, tokens and encryption exist only once.
//
// docs/internals/host.md describes what the two say to each other.
package host

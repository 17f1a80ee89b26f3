// Package layout says what a cluster shall be: which nodes it has, which partitions own
// which slots, and where each group has its replicas. Everything here is a pure function
// of its arguments.
//
// This package is not for users, though it stays compatible: read the state of a cluster with
// package client.
package layout

// Package gateway has the Go workers that are connected to this node, and lets any node call any of them.
//
// A worker is less trusted than a node. Its task hub is that for which the server has admitted its stream, never
// one that it names itself. The directory of package workers tells all nodes which workers there are.
package gateway

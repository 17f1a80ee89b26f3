// Package layout says what a cluster shall be: which nodes it has, which partitions own
// which slots, and where each group has its replicas. Everything here is a pure function
// of its arguments.
package layout

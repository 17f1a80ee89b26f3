// Package wiretest checks that structs which nodes exchange or store keep the names of their
// fields. Nodes of two versions work together during an upgrade, and find fields by name.
package wiretest

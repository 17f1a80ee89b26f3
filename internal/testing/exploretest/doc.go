// Package exploretest runs the examples and the patterns of the manual under reprisetest.Explore: in edition 2, with
// all faults, and with a ledger that stands for the outside world. Give its tests the build tag long.
package exploretest

// Package exploretest runs the examples and the patterns of the manual under reprisetest.Explore: with all faults, and
// with a ledger that stands for the outside world. It has the build tag long, so its users need that, too.
package exploretest

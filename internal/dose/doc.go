// Package dose lets a test choose between a quick run and a full one.
//
// "go test ./..." runs a small dose of each kind of test, with fixed seeds. "make test-long" sets
// REPRISE_TEST_LONG=1, and runs the full dose of each test that asks this package.
//
// A flag of a test package, such as -sim.seed or -rewrite, asks for the full doses, too. So the
// default of a flag is the full dose, and a flag on the command line always counts:
//
//	var lives = flag.Int("sim.lives", 6, "how many clusters are simulated")
//
//	func TestSimulation(t *testing.T) {
//		for range dose.Of(1, *lives) {
//
// Use this package only in the body of a Test or Fuzz function, because "make test-long" finds
// its tests by that. internal/lint checks it.
//
// A package that has only long tests also gives its test files the build tag "long". Otherwise the
// quick run would link its tests, which takes seconds, only to skip them.
package dose

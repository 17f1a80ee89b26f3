// Package dose lets a test choose between a quick run, a full one and a hunt.
//
// "go test ./..." runs a small dose of each test, with fixed seeds. "make test-long" sets
// REPRISE_TEST_LONG=1, and runs the full dose of each test that asks this package, with fixed seeds
// as well. "make hunt" sets REPRISE_TEST_LONG=hunt: a full run with new seeds and the largest doses.
//
// A flag of a test package, such as -sim.seed or -rewrite, asks for a hunt, too. So the
// default of a flag is the largest dose, and a flag on the command line always counts:
//
//	var lives = flag.Int("sim.lives", 6, "how many clusters are simulated")
//
//	func TestSimulation(t *testing.T) {
//		for range dose.Of(1, dose.Hunt(4, *lives)) {
//
// Use this package only in the body of a Test or Fuzz function, because "make test-long" finds
// its tests by that. internal/testing/lint checks it.
//
// A file with the build tag "long" is not even compiled in the quick run. The other runs take all
// of its tests, whether they use this package or not.
package dose

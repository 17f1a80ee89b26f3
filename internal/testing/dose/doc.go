// Package dose lets a test choose how much it does. The environment variable REPRISE_TEST_LONG selects the run:
//
//	value    run               doses    seeds  tests that call [ProofOnly]
//	not set  go test ./...     small    fixed  are skipped
//	ci       make test-long    full     fixed  are skipped
//	1        make test-all     full     fixed  run
//	hunt     make hunt         largest  new    run
//
// A flag of a test package, such as -sim.seed or -rewrite, asks for a hunt, too. So the
// default of a flag is the largest dose, and a flag on the command line always counts:
//
//	var lives = flag.Int("sim.lives", 6, "how many clusters are simulated")
//
//	func TestSimulation(t *testing.T) {
//		for range dose.Of(1, dose.Hunt(4, *lives)) {
//
// A file with the build tag "long" is not even compiled in the quick run. The other runs take all
// of its tests, whether they use this package or not.
package dose

// Package heavy makes sure that only one heavy test package runs at a time.
//
// The go command tests several packages in parallel. Packages that start node processes load
// the whole machine, and would cause timeouts in each other. Such a package has
//
//	func TestMain(m *testing.M) { os.Exit(heavy.Run(m)) }
//
// In a run of all tests (see [dose.Proving]), a lock file for each user then makes them wait for each other.
// The quick run and CI start few processes, and do not wait.
package heavy

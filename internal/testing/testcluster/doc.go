// Package testcluster runs local clusters of real node processes, for tests and benchmarks.
//
// The program of the nodes is the test binary itself, started with an environment variable.
// [Main] detects that. So the nodes run the code of the test, with its orchestrators and
// activities, and nothing has to be built first:
//
//	func TestMain(m *testing.M) {
//		testcluster.Main(map[string]func(){"node": runNode})
//		os.Exit(heavy.Run(m))
//	}
//
// The test calls [Start] and gets a [Cluster]. It can kill, pause and restart its nodes,
// and send requests to their control ports (see [Serve]). The resource usage of a process
// is known only on Linux.
//
// The processes end when the test ends, even if it is killed.
package testcluster

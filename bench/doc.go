// Package bench measures Reprise on a local cluster of node processes:
//
//	go test -bench . ./bench
//
// Every commit is on disk, and the client is a process of its own. The node processes run
// this test binary; see internal/testing/testcluster. W0 is the upper limit for all workloads: it
// is the replicated log alone, with the same number of bytes.
//
// README.md has the workloads, the flags and the results.
package bench

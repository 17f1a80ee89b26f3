// Package e2e tests real node processes, and the built reprise program.
//
// # The storm
//
// TestStorm kills nodes under load and checks the results from outside:
//
//	go test -timeout 60m -tags=long ./e2e -storm=20m -kills=300
//
// With -busy=1, another process keeps one core busy.
//
// Activities write their effects to a ledger in the test process. After the storm, every
// acknowledged orchestration must have the right result. Its history must have each step
// exactly once, and the ledger must have every recorded effect. A start without an answer
// may be missing, but if it exists, it must be right, too.
//
// The test prints its seed. The seed determines which nodes are killed and when, but not
// the interleaving of the processes.
//
// TestStormOfGoWorkers has the same checks, but its nodes bind no code. It also kills and stops Go workers,
// and scales between 0 and 20 of them. -rounds=20 makes it longer.
//
// # The upgrade
//
// TestUpgrade runs the previous release and this one in one cluster, under the same load. It
// builds that release from the commit in docs/reference/releases.md, so it needs Git. Its nodes run the
// orchestrators that this package had then: keep the load compatible. The previous release is
// the newest one with a lower format level.
//
// TestOpenRuns and TestOpenRunsOnWorkers let that release begin sagas, races and rewinds, under the old rules and under
// today's. This release ends them, and a bank outside the cluster checks their effects.
//
// # The life of a cluster
//
// TestLife ("make life") begins with three nodes of the previous release. Under load, it upgrades
// them, moves the code to workers, grows to five nodes in three zones, loses a zone, replaces a
// disk and doubles the partitions. It has the checks of the storm, and a bank whose total must stay.
//
// # Two teams
//
// TestTeams has five nodes behind HAProxy, and two teams that sign in. Under their load, it removes a node
// and replaces all tokens and keys. No call may fail, and no team may see a name of the other.
//
// # The program
//
// The other tests build the reprise program and run its commands. They check output, exit
// codes and errors, the growth of a cluster, TLS, the demo, and the bytes of the Durable
// Task protocol.
//
// # Doses
//
// With only the tag long, the storm has one kill, and the program is not built. CI leaves out the tests that call
// dose.ProofOnly. "make e2e" runs all tests.
package e2e

// Package dispatch knows where users' code can run, and connects the parts that run it there. A host is this node,
// another node, a Go worker, or a worker of the Durable Task protocol.
//
//   - [Code] is what this process binds. Preflight withholds a name until its open runs fit.
//   - [Hosts] answers who binds a name, and with which release. It tells its parts when hosts come, go, are drained
//     or are withdrawn, and it serves the connections of workers.
//   - [Explainer] adds to the status of a run what the hosts have to do with its wait.
//
// The parts have packages of their own: remotecode and workers run orchestrators and entities, activities runs
// attempts, gateway serves Go workers, and rollout and calls choose among releases.
package dispatch

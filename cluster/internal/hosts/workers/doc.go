// Package workers runs code on workers: programs in any language that connect to a node and speak the Durable
// Task protocol.
//
// Each node has three parts:
//
//   - The [Pool] has the workers that are connected to this node. It gives them work items and takes their answers.
//   - The [Directory] knows the workers of all nodes, and chooses among them.
//   - The [Executor] turns what a leader asks for into a work item, and the answer into decisions.
//
// An episode or a run of operations is one call from the leader's node to the worker's node. If anything fails,
// or the worker is late, the executor asks the next worker. Operations may have effects, so only one worker has them
// at a time, also when the leader changes (holders.go). Activities take the way of all activities (package
// activities) and end in [Pool.TakeActivity], so they survive a change of leader. Slow operations and activities also
// survive the node of their worker (witness.go).
//
// Nothing here is stored. A work item that is lost is made again from the state of its partition.
package workers

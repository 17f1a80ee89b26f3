// Package reprise is the API for writing durable orchestrations.
//
// Start with these names:
//
//   - [NewOrchestrator] declares a workflow, and [NewActivity] a step that does I/O.
//   - [NewRegistry] and [Bind] connect those declarations to your functions.
//   - [Orchestration] is an orchestrator's first argument. [Orchestration.Sleep] waits durably.
//   - [Retry] and [Timeout] say how often and how long an activity is tried.
//   - [Future] is a result that comes later, and [All] waits for several.
//   - [Attempt] gives an activity its idempotency key.
//   - [Saga] undoes finished steps after a failure.
//   - [NewEvent], [NewQuery] and [NewUpdate] declare messages to a running orchestration.
//   - [NewEntity] declares durable state with operations.
//   - [NewQueue] limits how many orchestrations run, and [NewLimiter] how often activities do.
//   - [Schedule] starts orchestrations at fixed times, and [NewStream] brings their output to readers.
//
// Each has an example. The first example shows how to start a node; the others do the same in a
// helper, startNode.
//
// # Orchestrators
//
// An orchestrator is a Go function that survives crashes. Reprise records each of its
// decisions (run this activity, wait for that long) in a history. To continue after a
// crash, it runs the function again from the start and replays the history. So an
// orchestrator must make the same decisions every time: it gets time, randomness, IDs and
// logging from its *[Orchestration], and leaves all I/O to activities. docs/develop/orchestrators.md
// lists the rules.
//
// Activities, orchestrators, entities, events, queries and updates are declared as typed
// values with durable names:
//
//	var (
//		Charge = reprise.NewActivity[Order, Receipt]("card.charge", reprise.Retry(5, time.Second))
//		Fulfil = reprise.NewOrchestrator[Order, Receipt]("order.fulfil")
//	)
//
//	func fulfil(o *reprise.Orchestration, in Order) (Receipt, error) {
//		return Charge.Call(o, in)
//	}
//
// A program that runs them binds functions to the names:
//
//	registry := reprise.NewRegistry()
//	reprise.Bind(registry, Fulfil, fulfil)
//	reprise.Bind(registry, Charge, cards.Charge) // func(context.Context, Order) (Receipt, error)
//
// Orchestrators and clients start an orchestration by its typed value:
//
//	receipt, err := Fulfil.Call(o, order)
//
// *[Orchestration] is deliberately not a context.Context: code that passes it to a
// database or an HTTP client does not compile.
//
// # Packages for users
//
// A program runs its registry in one of two ways:
//
//   - worker runs it in a stateless program, which connects to a cluster of "reprise server".
//   - embedded runs a node of the cluster inside your program. Package cluster has its Config.
//
// Most programs also use these two:
//
//   - client starts and watches orchestrations.
//   - reprisetest tests them in simulated time.
//
// Use the others when you need them:
//
//   - outbox starts orchestrations and sends messages from a transaction of your database.
//   - encryption is a codec that encrypts inputs, results and errors.
//   - sse sends a stream to a browser.
//   - history, schedule, timeline and why have the types in the calls of a client.
//   - durablehttp calls HTTP endpoints, and otelreprise records traces.
//   - preflight, reprisevet and reprisevet/golangci check code before you deploy it.
//   - backup, backup/s3, backup/azure and backup/storetest make backups, and test a store of your own.
//   - console, cluster/httpapi, cluster/server and cluster/access serve a node in your own server.
//   - api/durabletask and api/reprisev1 are the gRPC services, and api/historyfile reads
//     exported histories.
//   - oldruns continues the runs that began before release 0.7.
//
// The packages engine, partition and raftlog are parts of a node. They promise nothing, so do not import them.
package reprise

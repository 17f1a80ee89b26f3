// Package outcomes runs programs that a seed writes, and judges them by what the outside world has seen.
//
// A [Case] is a few programs on one cluster of three real nodes, in simulated time. A [Program] is a tree of steps.
// Each step has its path in the tree as its name, such as "p2.0.1", and passes it as its input. Services write down
// path, key and time. The program reports what it saw. The judge compares the two, so it needs no second engine.
//
//	features.go     all that a seed can choose, in one table
//	generate.go     from a seed to a case
//	interpret.go    the orchestrator, which uses only the public API; also activities.go, document.go and account.go
//	careless.go     the steps that rely on the four rules
//	mistakes.go     errors without a code, and values that do not fit
//	handled.go      the steps that handle failures by hand, so that a rewind needs its guard
//	ledger.go       the outside world; also database.go
//	world.go        nodes and Go workers; also gossip.go and restore.go
//	order.go        what callers and operators do with one program
//	operator.go     rewinds, and decisions for parked runs
//	reruns.go       rewinds from any step of a run with any status, with their rules
//	fates.go        faults, aimed at moments of a step
//	judge.go        the rules, which read only evidence.go; also timing.go, fourrules.go and claims.go
//	excuses.go      what the judge forgives, with quotes from the guarantees
//	scenes.go       programs about what callers send; each has a file with its code and rules, such as chat.go
//	oldrules.go     runs that have the old rules, as stored ones do, and the upgrade that ends them
//	guests.go       the same programs in TypeScript and Python, in real time; also guestprocess.go and guestservices.go
//	shrink.go       from a failure to a small case
//
// A seed fixes the case, but not the order of goroutines. So a failure may need several runs.
package outcomes

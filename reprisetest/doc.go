// Package reprisetest runs orchestrations in unit tests. It starts a complete node in the
// process of the test, with a disk in memory and without a network.
//
//	func TestNoApproval(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) { // from the standard library: 72 hours pass at once
//			node := reprisetest.Start(t, shop.Registry(), reprisetest.Fake(shop.Charge, fakeCharge))
//
//			_, err := client.Execute(t.Context(), node.Client(), shop.Fulfil, order)
//			if charged := reprisetest.Inputs(node, shop.Charge); !errors.Is(err, shop.ErrNotApproved) || len(charged) > 0 {
//				t.Errorf("got %v, and charged %v", err, charged)
//			}
//		})
//	}
//
// The test uses the normal client, and the node runs the normal code. So everything works:
// timers, events, retries, sub-orchestrations, entities, queries and updates. [Fake] replaces
// a function of the registry. [Node.Steps] and [Inputs] say what has run.
//
// # Time
//
// In a bubble of testing/synctest, time is simulated. It stands still while code runs, and
// jumps to the next timer when all code waits. Call [Start] inside the bubble. An idle
// node sleeps, so a simulated month takes milliseconds. Outside a bubble, time is real.
//
// As a real cluster does, the node purges a run seven days after it has completed. A test that
// reads a run later than that needs [Retention].
//
// A simulated day still costs seconds with several nodes, while a worker is connected, and while
// an activity waits for a limit of LimitActivity. Otherwise only steps cost CPU time. On a busy
// machine with two cores of a 2 GHz Xeon, "go test -run '^$' -bench . ./reprisetest" measured 19 ms to
// start a node, run one activity and stop, and 180 ms for a year with 12 timers and 13 activities.
//
// The bubble does not notice when an activity waits for a real network. Time then stands
// still, and time limits do not pass. So use a fake for such activities.
//
// # Faults
//
// [Explore] runs a test many times, with crashes, activities that run twice, delays, and
// results in another order. If the test fails, it reports the seed and the faults that are
// needed for that. Use it in place of synctest.Test; docs/develop/testing.md has an example.
// With [AllFaults], it also cancels and stalls runs, fails steps, and loses their answers.
//
// # Several nodes
//
// With the option [Nodes], Start starts a cluster. [Node.Leader] names the node that leads an
// instance, [Node.Kill] ends a node, and [Node.Restart] brings it back.
//
// # Mistakes that a test finds
//
//   - Nondeterministic code. Every episode is replayed from its history, as after a crash.
//     If the orchestrator then decides differently, the test fails with the source line.
//     [Keep] switches that off. In a bubble, the clock may stand still between an episode
//     and its replay, so a test may miss a use of time.Now there.
//   - Missing code. If an instance waits for an activity or an orchestrator that is not
//     bound, the test fails, and calls of the client return an error. For an activity that
//     takes an hour, so a test outside a bubble needs a deadline.
//   - Code that blocks. A wait for a Go channel or goroutine fails the test after a simulated
//     minute. An endless loop ends only at go test -timeout.
//   - Endless waits. If a call takes longer than [Patience], the test fails and says what
//     the instance waits for.
//   - Steps that keep failing. If a call waits for an activity that has used up its default retries, the
//     test fails and says how to give the error a code. Outside a bubble, it fails after four attempts.
//   - Endless panics. If a call waits for a step that keeps panicking under RetryForever, the
//     test fails with the stack, after at most 1,000 attempts. It fails only after [Patience] if
//     the run also waits for a timer or an event, or if the run or the call has a time limit.
//   - Code that does not survive a crash. [Node.Crash] is like kill -9 and a restart.
package reprisetest

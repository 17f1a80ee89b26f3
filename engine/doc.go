// Package engine runs and replays one execution of an orchestrator.
//
// This package is not for users, and promises nothing: write orchestrators with package
// reprise.
//
// An [Execution] takes events that arrived and returns the events that the user's code
// decided ([history.Episode]). It has no clock and does no I/O: the time of an episode is
// the time of the OrchestratorStarted event that begins it. The user's code runs as a
// coroutine (iter.Pull), so the engine knows exactly when it waits for something durable.
//
// The code gets a [Handle], which makes decisions and waits. Other subjects have parts of their own, which the handle
// returns: [Inbox], [Updates], [Locals], [Keys], [InputChecks], [KeptSteps], [Checklist], [Tags], [Rules] and [Place].
// The handle's rule about goroutines holds for them, too.
//
// Live execution and replay use the same loop. [Execution.Replay] feeds the recorded
// episodes and compares each decision of the code with the recorded one. [Execution.Run]
// feeds new events and collects the decisions. The code resumes after each event, so the
// recorded order of events decides races.
//
// Code must decide on replay what was recorded: the same kinds and names in the same
// order, no decision more and none less, and no step with the input of another. If it does not, the result is a
// *[history.NondeterminismError], and the execution stops for good.
//
// [Execution.Close] unloads an execution. If the user's code has not returned,
// runtime.Goexit unwinds it. The user's deferred functions run, and recover returns nil in
// them. Decisions that they make do nothing, and a durable wait ends the deferred function
// that waits, even inside a loop.
package engine

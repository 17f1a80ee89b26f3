// Package batches has what the code of a batch and the nodes that describe it agree on.
//
// A batch is an orchestration that lists the items, and hands them to its children, the parts. Package builtin has their
// names. A part starts each of its items as an activity or a child. All tries of an item have the same
// [history.TaskScheduled].Key, or the same instance ID.
//
// A part or a batch with a failed item ends as Failed, in a turn of its own. A rewind takes back only that turn. The
// code notices the rewind, and tries the failed items again; so does a running batch when it gets [RetryEvent].
// A part that has set items aside ends in the same way, and its batch rewinds it later.
package batches

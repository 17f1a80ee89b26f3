// Package timeline turns a history into what people look at: a [Timeline] of its steps, and [Lines] of text.
//
// A step is an activity, a timer, a sub-orchestration, an event, an operation of an entity or a request for a
// lock. [Builder] and [Pager] take one event after the other. They remember only their bounded answer, the
// steps that have not ended, and those that rewinds list, so their memory does not grow with the history.
//
// The package has no clock and does no input or output.
//
// # What a timeline cannot show
//
//   - With more than 280 steps, those with the same name share a row. A [Query] divides it.
//   - An activity keeps its first three and its newest seven attempts. Exported and archived histories have none.
//   - If an activity is canceled, or its orchestration ends first, it keeps its attempts only if one of them has
//     failed. Otherwise it shows as waiting.
//   - An attempt that was lost shows as queued time if the leader has changed since it began.
//   - If the orchestrator does the retries, as with RetryWith, local activities and sub-orchestrations, each attempt
//     has its own row, and each back-off is a timer. Local activities have no node and no duration.
//   - Steps from before a rewind have the position of that rewind, unless they were kept. If an operator has decided
//     anything, a kept local activity or message shows a second time.
//   - A history does not say when a wait for an event began. Once the event has arrived, the row shows for how long the
//     orchestration was idle before that.
//   - A history does not say when the code took an update. Once it has, the row lasts from the arrival to the reply.
//   - A timeline finds the 20 oldest untaken events and updates, and later ones with the same names. Workers of other
//     SDKs do not report which events they have taken, so all their events are [Done].
package timeline

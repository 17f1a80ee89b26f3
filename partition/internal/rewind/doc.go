// Package rewind turns the history of a run that has ended into a plan: how far it goes back, and which steps are kept,
// run again, or need a decision. It reads no store; package partition carries the plan out.
//
// [Past] is the history. [NewPlan] chooses the point, and [Plan.Settle] decides on each step. [Plan.Table]
// shows the result. [Claims] is the rule that a run must keep after a rewind.
package rewind

// Package calls chooses the release of the user's code that gets a call of an activity: that of the caller, or one
// that keeps all of the input. It stands before the dispatcher, and asks that for a release by [history.CodeLabel].
// It also remembers the releases that have left, and the fields that were dropped, for activities and for children.
package calls

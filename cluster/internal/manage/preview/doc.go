// Package preview says in sentences what a change would do to an instance, or why it is not possible.
//
// The node collects the facts, most of them in a [api.Forecast]. This package only words them, so it
// has no state and calls no other node.
package preview

// Package guard calls methods of users' values, so that these cannot end the process: a
// method may panic, call runtime.Goexit, or return an error that wraps itself.
//
// Each function returns when the user's code has ended, so callers stay deterministic. Nothing
// here stops a method that recurses or blocks for ever.
package guard

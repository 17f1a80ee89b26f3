// Package goroutine tells goroutines apart, so that the engine can refuse the use of an orchestration on a wrong one.
//
// Go offers that only through the text of a stack trace, which took up to 7 % of a node's processor time. So on
// amd64 and arm64, this package returns the address of the runtime's record of the goroutine. It never looks into
// that record, whose layout changes with Go's releases. The build tag purego selects the stack trace.
package goroutine

// ID names a goroutine. After that one has ended, another one may get its ID. No goroutine has the ID 0.
type ID uint64

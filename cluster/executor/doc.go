// Package executor runs user code on a node: orchestrators ([Orchestrators]), activities
// ([Activities]) and operations of entities ([Entities]).
//
// This package is not for users, though it stays compatible: bind code with package reprise,
// and run it with package embedded.
//
// [Orchestrators] keeps executions in memory between their episodes, in a cache with limits
// for number and size. If an execution is missing there, or is not as old as the request
// says, it is rebuilt from its history.
//
// An episode blocks its caller. Go cannot stop a goroutine, so an orchestrator that
// loops or blocks keeps running. It is logged with its stack, its execution does not run a
// second time meanwhile, and all others continue.
package executor

// Package contract has what a leader asks of user code, and what it gets back. It is a package of its own
// so that a program can run user code without linking the stores of a node.
package contract

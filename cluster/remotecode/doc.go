// Package remotecode runs user code on the node that leads an instance or, if that does not
// bind the code, on another node that does. The other node gets the whole history, and keeps
// nothing.
//
// This package is not for users, though it stays compatible: bind code with package reprise,
// and the cluster finds its node.
package remotecode

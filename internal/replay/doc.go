// Package replay runs recorded histories on the code of a registry, to find out whether the two fit. It
// runs no activity, and changes nothing.
package replay

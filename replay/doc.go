// Package replay runs recorded histories on the code of a registry, to find out whether the two fit. It
// runs no activity, and changes nothing.
//
// Most programs use it through package preflight, cluster.Config.Preflight or reprisetest.Replay.
package replay

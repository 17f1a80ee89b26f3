// Package replay runs recorded histories on the code of a registry, to find out whether the two fit. It
// runs no activity, and changes nothing.
//
// This package is not for users, though it stays compatible: replay histories with package
// preflight, cluster.Config.Preflight or reprisetest.Replay.
package replay

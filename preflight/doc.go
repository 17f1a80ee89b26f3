// Package preflight checks a new program against the open instances of a running cluster, before you
// deploy it. It replays their histories in the new program, and decodes the states of its entities. It
// runs no activity, changes nothing, and needs only the role read.
//
// One flag makes a command of it:
//
//	address := flag.String("preflight", "", "check this program against the cluster at this address, and end")
//	flag.Parse()
//	if *address != "" {
//		return preflight.Command(ctx, os.Stdout, *address, registry)
//	}
//
// It also reports instances and schedules whose version you have removed, but not clients or code that will ask for
// that version. When nodes and workers make the check, a schedule counts only if a running program or a stored run has
// its version, or if one of its last ten runs has completed since it was changed or paused.
//
// It cannot see a change that fits the history: other values in an input, a wait for another event, or the code of activities
// and operations.
//
// docs/develop/versioning.md shows a report, and how nodes make the same check during a rollout.
package preflight

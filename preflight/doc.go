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
// docs/develop/versioning.md shows a report, and how nodes make the same check during a rollout.
package preflight

package settings

import "github.com/spf13/pflag"

// EditionFlag adds --edition to a command that creates a cluster.
func EditionFlag(f *pflag.FlagSet, edition *int) {
	f.IntVar(edition, "edition", 0, "edition of the task hubs of a new cluster; 2 has the safe behaviours for Microsoft's SDKs. Go code has its own edition")
}

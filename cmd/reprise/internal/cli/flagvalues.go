package cli

import (
	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/internal/settings"
)

// UseParsers makes the flags of a command, and of all below it, read their values with package parse. So a
// command declares its flags in the usual way. Variables and the configuration file go through the flags, too.
func UseParsers(cmd *cobra.Command) {
	settings.UseParsers(cmd.Flags())
	settings.UseParsers(cmd.PersistentFlags())
	for _, below := range cmd.Commands() {
		UseParsers(below)
	}
}

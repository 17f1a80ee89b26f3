package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// Hint returns a command for the cluster and the task hub of a client, which a person can paste into a shell.
func (p *Program) Hint(c *client.Client, command string, args ...string) string {
	return p.HintWith(c, command, args, nil)
}

// HintWith is [Program.Hint] for a command with flags.
func (p *Program) HintWith(c *client.Client, command string, args, flags []string) string {
	flags = slices.Concat(flags, p.Connection)
	if hub := c.TaskHubName(); hub != history.DefaultTaskHub {
		flags = append(flags, "--task-hub", string(hub))
	}
	return shell.Command("reprise "+command, args, flags...)
}

// ConnectionFlags returns the flags of a command line that another command needs to reach the same cluster.
func ConnectionFlags(flags *pflag.FlagSet) (words []string) {
	for _, name := range []string{"address", "given-addresses-only", "tls-ca", "tls-cert", "tls-key", "token-file", "payload-key"} {
		switch f := flags.Lookup(name); {
		case f == nil || !f.Changed:
		case name == "address":
			words = append(words, "--address", strings.Join(f.Value.(pflag.SliceValue).GetSlice(), ","))
		case f.NoOptDefVal != "":
			words = append(words, "--"+name+"="+f.Value.String())
		default:
			words = append(words, "--"+name, f.Value.String())
		}
	}
	return words
}

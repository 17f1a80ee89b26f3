package nodes

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/settings"
)

// DevCommand returns "reprise dev".
func DevCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run one node for your own workers until Ctrl-C; breakpoints are safe",
		Long: `Run one node with the console until Ctrl-C, for the workers that you are writing. They
and all other commands find it without an address. It has no code of its own.

A worker may stand at a breakpoint for any time: the node waits, and repeats nothing.
No code is quarantined because its worker was killed.

The data is in memory, unless you give --data-dir. The node listens only on loopback,
and can never be part of a cluster. "reprise server --dev" is the same with all settings.`,
		Args: cobra.NoArgs,
	}
	var s settings.Node
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.Flags(all)
	for name, value := range map[string]string{"dev": "true", "http": upHTTP(defaultPort, 0), "stop-grace": "0"} {
		f := all.Lookup(name)
		f.DefValue, _ = value, f.Value.Set(value) // the values are valid
	}
	for _, name := range []string{"api-addr", "data-dir", "http", "http-allow", "http-allow-private", "log-level", "payload-key"} {
		cmd.Flags().AddFlag(all.Lookup(name))
	}
	all.Lookup("data-dir").Usage = "`directory` that keeps the data for the next start (default: in memory)"
	all.Lookup("http").Usage = "`address` for the console and the HTTP API"
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		data := "in memory, and gone when the node stops; --data-dir keeps it"
		if dir := all.Lookup("data-dir").Value.String(); dir != "" {
			if err := makeIgnoredDir(dir); err != nil {
				return cli.Usage("create the node's directory: %w", err)
			}
			data = "in " + dir
		}
		ctx, stop := untilStopSignal(cmd.Context())
		defer stop()
		return serve(ctx, p, s, func(_ string, node *embedded.Node) {
			address := node.APIAddr()
			if address != client.DefaultAddress {
				address += " (give it to workers, and to commands as --address)"
			}
			cli.Printf(p.Stdout, "\nAddress: %s\nConsole: %s\nData:    %s\n\nThe node for development is ready; Ctrl-C stops it. Now start your worker.\n\n",
				address, cmp.Or(node.ConsoleURL(), "none"), data)
		})
	}
	return cmd
}

// makeIgnoredDir creates a directory that Git ignores. It leaves an existing one as it is: that may be the project.
func makeIgnoredDir(dir string) error {
	_, before := os.Stat(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil || !errors.Is(before, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o600)
}

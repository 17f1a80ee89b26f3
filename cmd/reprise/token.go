package main

import (
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/cluster/access"
)

func (p *program) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Make tokens, with which callers say who they are",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var file string
	create := &cobra.Command{
		Use:   "create",
		Short: "Make a random token",
		Long: `Make a random token. The caller gets the token, and the access file of the nodes gets
its hash. Nobody can compute the token from the hash.

With --file, the token goes into a new file that only you can read, and the output
is the hash. Without it, the output is the token, and the hash goes to standard error.`,
		Example: `  reprise token create --file shop.token
  reprise status order-42 --token-file shop.token`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			token, hash := access.NewToken()
			if file == "" {
				printf(p.stdout, "%s\n", token)
				p.note("for the access file of the nodes: \"token: %s\"", hash)
				return nil
			}
			if err := writeNew(file, token+"\n"); err != nil {
				return usage("write the token: %w", err)
			}
			printf(p.stdout, "%s\n", hash)
			return nil
		},
	}
	create.Flags().StringVar(&file, "file", "", "new `file` for the token")
	cmd.AddCommand(create)
	return cmd
}

// writeNew writes a file that only its owner can read. It replaces no other.
func writeNew(name, text string) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, text)
	return errors.Join(err, f.Close())
}

func (p *program) accessCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "access FILE",
		Short: "Check an access file, and show who may do what",
		Long: `Check an access file, and show who may do what. The exit code is 2 if the file has a
mistake.

A running node keeps its old rules until the file is right, but it does not start with a
mistake in it.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			callers, err := access.ReadFile(args[0])
			if err != nil {
				return usage("%w", err)
			}
			w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
			printf(w, "CALLER\tCERTIFICATE\tTOKENS\tROLES\n")
			for _, c := range callers {
				var roles []string
				for _, hub := range slices.Sorted(maps.Keys(c.Roles)) {
					roles = append(roles, hub+": "+c.Roles[hub].String())
				}
				printf(w, "%s\t%s\t%d\t%s\n", c.Name, orDash(strings.Join(c.Certificates, ", ")), c.Tokens, orDash(strings.Join(roles, ", ")))
			}
			return w.Flush()
		},
	}
}

package flow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/internal/reason"
)

// This file has what the commands of this package share.

// commandGroup returns a command that only has others. changes names the one that changes a thing.
func commandGroup(name, short, changes string, below ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   name,
		Short: short,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf(`unknown command %q for "reprise %s"; "show" describes a %[2]s, %q changes it`, args[0], name, changes)
			}
			return nil
		},
		// Otherwise cobra complains about the flags of an unknown command, and not about the command.
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE:               func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(below...)
	return cmd
}

// oneNamed checks the argument of a command about one queue or limiter, and its flag --key.
func oneNamed(kind string, validate func(string) error) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf(`want the name of one %s, got %q; "reprise %[1]s list" lists them`, kind, args)
		}
		if key := givenKey(cmd); key != nil {
			if err := history.ValidateKey(*key); err != nil {
				return fmt.Errorf("--key: %w", err)
			}
		}
		return validate(args[0])
	}
}

// givenKey returns the value of --key; nil if the command line lacks it. The empty text is a key like any other.
func givenKey(cmd *cobra.Command) *string {
	if f := cmd.Flags().Lookup("key"); f != nil && f.Changed {
		return new(f.Value.String())
	}
	return nil
}

// parsedFlag reads a flag of the type string. It returns nil if the command line lacks it.
func parsedFlag[T any](cmd *cobra.Command, name string, read func(string) (T, error)) (*T, error) {
	f := cmd.Flags().Lookup(name)
	if !f.Changed {
		return nil, nil
	}
	value, err := read(f.Value.String())
	if err != nil {
		return nil, cli.Usage("--%s: %w", name, err)
	}
	return &value, nil
}

// maxShownRows is the largest page of keys or runs that a node sends.
const maxShownRows = 1000

// keyPage holds the flags that choose a page of keys.
type keyPage struct {
	from  string
	limit int
}

func (k *keyPage) flags(cmd *cobra.Command) {
	cmd.Flags().String("key", "", "show only this `key`; --key= is the empty one")
	cmd.Flags().StringVar(&k.from, "from", "", "begin with this `key`")
	cmd.Flags().IntVar(&k.limit, "limit", 50, "how many rows a table has at most, up to 1000")
}

func (k *keyPage) check(cmd *cobra.Command) error {
	switch {
	case k.limit < 1 || k.limit > maxShownRows:
		return cli.Usage("--limit %d: want 1 to %d", k.limit, maxShownRows)
	case k.from != "" && givenKey(cmd) != nil:
		return cli.Usage("--key shows one key, so it cannot be combined with --from")
	}
	return nil
}

// flowHint is like [cli.Program.Hint] for a command with a name and flags.
func flowHint(p *cli.Program, c *client.Client, command, name string, flags ...string) string {
	with := *p
	with.Connection = append(flags, p.Connection...)
	return with.Hint(c, command, name)
}

// printSettings prints limits or rates as rows of a table.
func printSettings(w io.Writer, all []flowview.Setting) {
	for _, s := range all {
		cli.Printf(w, "%s\t%s\n", s.Name, strings.TrimSuffix(s.Value+" ("+s.Origin+")", " ()"))
	}
}

// setMark marks in a table what operators have set.
func setMark(set bool) string {
	if set {
		return " (set)"
	}
	return ""
}

// withMeant adds a similar name to an error that says that there is no such name. list returns all of that kind.
func withMeant[T any](ctx context.Context, err error, name string, list func(context.Context) ([]T, error), nameOf func(T) string) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	all, _ := list(ctx) // without the list, there is only no hint
	var names []string
	for _, one := range all {
		names = append(names, nameOf(one))
	}
	return fmt.Errorf("%w%s", err, reason.Offer(cli.Meant(name, names)))
}

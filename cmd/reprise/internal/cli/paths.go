package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/userfile"
)

// AcceptTyped prepares a command and those below it for what no shell has handled: it expands paths, wherever their
// flags get them from, and refuses other text that is not UTF-8.
func (p *Program) AcceptTyped(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		p.AcceptTyped(below)
	}
	settings.ExpandPaths(cmd.Flags(), p.Note)
	run, words := cmd.RunE, strings.Fields(cmd.Use)
	if run == nil {
		return
	}
	takesPath := len(words) > 1 && (words[1] == "FILE" || words[1] == "PLACE")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		texts := args
		if takesPath && len(args) > 0 {
			if args[0], err = p.Path(args[0]); err != nil {
				return Usage("%w", err)
			}
			texts = args[1:]
		}
		if err := checkUTF8(cmd.Flags(), texts); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// checkUTF8 checks the arguments, and the flags that cannot name a file. Names of files may have any bytes.
func checkUTF8(flags *pflag.FlagSet, args []string) (first error) {
	check := func(what, text string) {
		if first == nil && userfile.Check(text) != nil {
			first = Usage("%s %q is not valid UTF-8; switch the terminal or the script to UTF-8", what, text)
		}
	}
	for _, arg := range args {
		check("the argument", arg)
	}
	flags.Visit(func(f *pflag.Flag) {
		if kind, _ := pflag.UnquoteUsage(f); kind != "JSON" && !settings.IsPath(f) {
			check("--"+f.Name, f.Value.String())
		}
	})
	return first
}

// Path returns the path that a text stands for.
func (p *Program) Path(written string) (string, error) { return settings.Path(written, p.Note) }

package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/reason"
)

// Misspelt returns the subcommand or the flag that a command line with a mistake may have meant; or "". At the top,
// cobra suggests commands itself.
func Misspelt(cmd *cobra.Command, err error) string {
	var names []string
	if cmd.HasParent() && cmd.HasSubCommands() { // first, because the flags of an unknown subcommand are unknown, too
		for _, below := range cmd.Commands() {
			if below.IsAvailableCommand() {
				names = append(names, below.Name())
			}
		}
		if meant := Meant(cmd.Flags().Arg(0), names); meant != "" {
			return `"` + cmd.CommandPath() + " " + meant + `"`
		}
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return ""
	}
	names = nil
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Deprecated == "" {
			names = append(names, f.Name)
		}
	})
	typed := unknown.GetSpecifiedName()
	if short := unknown.GetSpecifiedShortnames(); short != "" { // as in -wait
		if typed, _, _ = strings.Cut(short, "="); slices.Contains(names, typed) {
			return "--" + typed
		}
	}
	if meant := map[string]string{"input": "data", "data": "input"}[typed]; slices.Contains(names, meant) {
		return "--" + meant
	}
	if meant := Meant(typed, names); meant != "" {
		return "--" + meant
	}
	return ""
}

// Meant returns the name that is most like a typed one, or "". One with the same letters comes first, because two
// swapped letters are as far from it as from many short names.
func Meant(typed string, names []string) string {
	if len(typed) < 2 || slices.Contains(names, typed) {
		return ""
	}
	letters := func(s string) []byte { return slices.Sorted(slices.Values([]byte(s))) }
	if i := slices.IndexFunc(names, func(name string) bool { return slices.Equal(letters(name), letters(typed)) }); i >= 0 {
		return names[i]
	}
	return reason.Meant(typed, names)
}

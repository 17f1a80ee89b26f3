package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/history"
)

// IDAndName checks the arguments of a command that takes an ID and a name.
func IDAndName(check cobra.PositionalArgs, want string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 || args[1] == "" {
			return fmt.Errorf("want %s, got %q", want, args)
		}
		return check(cmd, args[:1])
	}
}

// OneID checks the argument of a command about one instance.
func OneID(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("want one instance ID, got %d arguments", len(args))
	}
	id := history.InstanceID(args[0])
	if id.IsEntity() {
		return fmt.Errorf("%q is the ID of an entity, and this command is for orchestrations; use \"reprise entity\" to show an entity, \"reprise signal\" to call an operation", id)
	}
	return history.ValidateOrchestrationID(id)
}

// EntityID returns the entity ID for a text, in which the name can be in any case.
func EntityID(text string) history.InstanceID {
	id := history.InstanceID(text)
	if strings.HasPrefix(text, "@") && strings.Count(text, "@") > 1 {
		id = history.EntityID(id.Entity())
	}
	return id
}

// Given returns those of the flags that are on the command line.
func Given(all *pflag.FlagSet) (given []*pflag.Flag) {
	all.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			given = append(given, flag)
		}
	})
	return given
}

// NoArguments checks that a command which takes only flags has no arguments.
func NoArguments(_ *cobra.Command, args []string) error {
	if len(args) != 0 {
		return fmt.Errorf("want no arguments, got %q; use flags such as --name to select orchestrations", args)
	}
	return nil
}

// TagsOf reads the flag --tag.
func TagsOf(all []string) (map[string]string, error) {
	tags := make(map[string]string, len(all))
	for _, text := range all {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, Usage("--tag %q: want NAME=VALUE", text)
		}
		tags[name] = value
	}
	return tags, nil
}

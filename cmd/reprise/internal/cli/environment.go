package cli

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/shell"
)

// Flags of client commands whose variables need care.
var (
	// In a node's environment, these are the name of the node and the version of its image.
	AmbiguousFlags = []string{"name", "version"}
	// Both a node and a client command read these. Only zone means something else to each.
	SharedFlags     = []string{"tls-ca", "tls-cert", "tls-key", "payload-key", "zone"}
	confirmingFlags = []string{"yes", "force"}
	// These change what a command does to instances, unseen on its command line.
	weightyFlags = []string{"version", "dry-run", "recursive", "replace", "again", "ignore-code", "inherit", "others"}
	// These name the steps of one rewind. REPRISE_FROM may be meant for another command.
	stepFlags = rewindways.GuardNames()
	// Without these, a change may reach other instances, or more.
	limitingFlags = []string{"address", "dry-run", "tag", "task-hub", "top-level", "where"}
	// Without these, secrets are stored as plain text.
	encryptingFlags = []string{"encrypt-to", "payload-key"}
)

// clientEnvironment sets the flags of a client command that are not on the command line from their variables,
// and writes a note about each one that filters or confirms. It never drops a filter: it refuses instead.
func clientEnvironment(flags *pflag.FlagSet, notes io.Writer) error {
	changes := flags.Lookup("yes") != nil || flags.Lookup("dry-run") != nil
	// Only a filter on the command line makes a command change many instances.
	byID := flags.Lookup("expect") != nil && !slices.ContainsFunc(Given(flags), settings.IsFilter)
	var errs []error
	for _, s := range settings.Variables(flags) {
		switch name := s.Flag.Name; {
		case byID && (settings.IsFilter(s.Flag) || name == "yes" || name == "expect"): // they have no effect
		case name == "release" && settings.IsFilter(s.Flag): // images and scripts have it for their own release
			Printf(notes, "reprise: %s has no effect; put --release on the command line\n", s.Name)
		case s.Value == "" && (changes && slices.Contains(limitingFlags, name) || slices.Contains(encryptingFlags, name)):
			errs = append(errs, Usage("environment variable %s is empty; give it a value, or unset it", s.Name))
		case s.Value != s.Raw && changes && settings.IsFilter(s.Flag) && (s.Value == "" || !settings.IsParsed(s.Flag)):
			errs = append(errs, Usage("environment variable %s is %q, and this command would change other instances without the line end; remove that", s.Name, s.Raw))
		case s.Value == "":
		case name == "zone" && !isTimeZone(s.Value) && nodeVariable() != "":
			Printf(notes, "reprise: %s=%s is no time zone; it counts as the zone of a node, and has no effect here\n", s.Name, shell.Quote(s.Value))
		case (name == "encrypt-to" || name == "plain") && flags.Lookup("archive") != nil: // it is for backups, and would replace the keys of an archive
			Printf(notes, "reprise: %s has no effect on archives; put --%s on the command line\n", s.Name, name)
		case name == "data" && flags.Lookup("raise") != nil && !flags.Changed("raise"): // a plain start has no event
		case name == "expect", name == "raise", name == "message-id", // the last would make all messages one
			slices.Contains(stepFlags, name) && flags.Lookup("from-release") != nil:
			Printf(notes, "reprise: %s has no effect; put --%s on the command line\n", s.Name, name)
		case slices.Contains(AmbiguousFlags, name) && nodeVariable() != "":
			errs = append(errs, Usage("environment variable %s=%s would act as --%s of this command, but %s is set too, so it may describe the node\n"+
				"To go on without it, run \"env -u %[1]s reprise …\". To use it, put --%[3]s on the command line.", s.Name, shell.Quote(s.Value), name, nodeVariable()))
		default:
			if err := s.Apply(flags); err != nil {
				errs = append(errs, err)
			} else {
				noteEffect(s, notes)
			}
		}
	}
	return errors.Join(errs...)
}

func noteEffect(s settings.Variable, notes io.Writer) {
	var effect string
	switch name := s.Flag.Name; {
	case s.Flag.Value.String() == s.Flag.DefValue:
		return
	case settings.IsFilter(s.Flag):
		effect = "filters"
	case slices.Contains(confirmingFlags, name):
		effect = "confirms"
	case slices.Contains(weightyFlags, name):
		effect = "changes"
	default:
		return
	}
	Printf(notes, "reprise: environment variable %s=%s %s this command, as --%s does\n", s.Name, shell.Quote(s.Value), effect, s.Flag.Name)
}

// nodeVariable returns the name of a variable that is set, and that only a node reads; empty if there is none.
func nodeVariable() string {
	for _, s := range settings.NodeVariables() {
		if s.Value != "" && !slices.Contains(AmbiguousFlags, s.Flag.Name) && !slices.Contains(SharedFlags, s.Flag.Name) {
			return s.Name
		}
	}
	return ""
}

// isTimeZone reports whether the time zone database has the name.
func isTimeZone(name string) bool {
	_, err := time.LoadLocation(name)
	return err == nil
}

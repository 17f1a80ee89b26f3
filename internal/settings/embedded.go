package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cluster"
)

// serverOnly has the settings that are no part of a [cluster.Config], and what a program does instead.
var serverOnly = []struct{ flag, instead string }{
	{"http-allow", "call durablehttp.Bind in the program"},
	{"http-allow-private", "call durablehttp.Bind in the program"},
	{"samples", "bind the program's own code"},
	{"samples-pace", "bind the program's own code"},
	{"samples-yield", "bind the program's own code"},
	{"payload-key", "give the registry a codec from encryption.FromFile"},
	{"attached", "stop the program with a signal"},
}

// ForProgram returns the configuration of a node in a user's program: the variables override the file, and that
// overrides the defaults. If a setting describes the log, the logger writes to log.
func ForProgram(defaults cluster.Config, log io.Writer) (cluster.Config, error) {
	var s Node
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.Flags(flags)
	s.node = withServerDefaults(defaults, s.node) // the flags point into it, and replace lists and maps as a whole

	var notes []string
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	UseParsers(flags)
	ExpandPaths(flags, note)
	if err := errors.Join(Read(flags, note), refuseServerOnly(flags)); err != nil {
		return cluster.Config{}, err
	}
	if flags.Changed("gossip-key") && s.node.GossipKeyFile != "" {
		s.node.GossipKey = nil
	}
	config, err := s.config(log, VariableName)
	if err != nil {
		return cluster.Config{}, err
	}
	unname(flags, defaults, &config)
	if !flags.Changed("log-level") && !flags.Changed("log-format") {
		config.Logger = cmp.Or(defaults.Logger, slog.Default())
	}
	for _, text := range notes {
		config.Logger.Warn(text)
	}
	return config, nil
}

// unname takes the server's addresses out again if nobody has named the API's. Package embedded then protects the port.
func unname(flags *pflag.FlagSet, defaults cluster.Config, c *cluster.Config) {
	if defaults.APIAddr != "" || flags.Changed("api-addr") {
		return
	}
	c.APIAddr = ""
	if !flags.Changed("peer-addr") {
		c.PeerAddr = defaults.PeerAddr
	}
	if !flags.Changed("gossip-addr") {
		c.GossipAddr = defaults.GossipAddr
	}
}

// withServerDefaults fills in the defaults of the flags, so that one file makes the same node in both kinds of
// program. If the program has an API address, the other addresses stay empty: then they follow that one.
func withServerDefaults(c, server cluster.Config) cluster.Config {
	if c.APIAddr == "" {
		c.APIAddr, c.PeerAddr, c.GossipAddr = server.APIAddr, cmp.Or(c.PeerAddr, server.PeerAddr), cmp.Or(c.GossipAddr, server.GossipAddr)
	}
	c.StopGrace = cmp.Or(c.StopGrace, server.StopGrace)
	return c
}

// refuseServerOnly returns an error for each setting of [serverOnly] that is switched on.
func refuseServerOnly(flags *pflag.FlagSet) error {
	var errs []error
	for _, only := range serverOnly {
		switch flags.Lookup(only.flag).Value.String() {
		case "", "false", "[]", "0s":
		default:
			errs = append(errs, Errorf("the setting %s (%s) works only in \"reprise server\"; remove it, and %s", only.flag, VariableName(only.flag), only.instead))
		}
	}
	return errors.Join(errs...)
}

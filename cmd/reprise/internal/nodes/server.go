package nodes

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/samples"
	"github.com/reprise-run/reprise/cmd/reprise/internal/stores"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/nodeproc"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/thinfs"
)

// ServerCommand returns "reprise server".
func ServerCommand(p *cli.Program) *cobra.Command {
	var s settings.Node
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run one node of a cluster",
		Long: `Run one node of a cluster until Ctrl-C, SIGTERM or SIGHUP. The node then hands its
partitions over, and waits for running activities. A second Ctrl-C ends it as a crash would.

A node with an empty data directory creates no cluster by itself, because its volume may be
missing. Give all nodes the same --join, and run "reprise cluster create" once; a single node
needs no --join. With --bootstrap-expect, nodes create a cluster whenever that many are empty.
A node that starts again on its data directory continues where it stopped.

Every flag can also be set in the environment (REPRISE_DATA_DIR for --data-dir) and in
the YAML file that --config names ("data-dir: /var/lib/reprise"). The command line
overrides the environment, which overrides the file.`,
		Args: cobra.NoArgs,
	}
	s.Flags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := settings.Read(cmd.Flags(), p.Note)
		p.LogsJSON = p.LogsJSON || s.LogsJSON() // the file may be a pipe, which only Read reads
		if err != nil {
			return err
		}
		ctx, stop := untilStopSignal(cmd.Context())
		defer stop()
		return serve(ctx, p, s, func(name string, node *embedded.Node) {
			if s.LogsJSON() { // a container has one log for both outputs
				settings.JSONLogger(p.Stdout, slog.LevelInfo).Info("started serving", "node", name, "address", node.APIAddr())
			} else {
				cli.Printf(p.Stdout, "reprise: node %s serves on %s\n", name, node.APIAddr())
			}
		})
	}
	return cmd
}

// untilStopSignal returns a context that also ends with SIGHUP. A closed terminal may end the reader of the log,
// too, so from now on a write to a broken pipe only fails.
func untilStopSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	return signal.NotifyContext(ctx, embedded.StopSignals()...)
}

// serve runs a node until ctx ends. It calls ready when the node serves.
func serve(ctx context.Context, p *cli.Program, s settings.Node, ready func(name string, node *embedded.Node)) error {
	config, err := s.Config(p.Stderr)
	if err != nil {
		return err
	}
	config.OpenArchive = func(address string) (cluster.ArchiveStore, error) { return stores.Open(address) }
	config.BootstrapExpect = cmp.Or(config.BootstrapExpect, -1)
	if config.Dev {
		config.Name, config.Program = cmp.Or(config.Name, "dev"), "dev" // a hash of the executable would double the time of the start
	}
	if s.LogsJSON() {
		logLibrariesTo(config.Logger)
	}
	codec, err := cli.PayloadCodec(s.PayloadKey)
	if err != nil {
		return err
	}
	registry := reprise.NewRegistry(reprise.WithLogger(config.Logger), reprise.WithCodec(codec))
	if err := (&httpSettings{s.HTTPAllow, s.HTTPAllowPrivate}).bind(registry); err != nil {
		return err
	}
	if s.PayloadKey != "" && len(s.HTTPAllow) > 0 {
		config.Logger.Warn("--payload-key also encrypts the results of HTTP calls; an orchestration on a worker fails if it makes one")
	}
	if s.Samples {
		names := samples.Bind(registry, samples.Config{Node: config.Name, Pace: s.SamplesPace})
		if s.SamplesYield { // only "up" asks for it: elsewhere, workers share a name with the nodes
			config.Samples = names
		}
	}
	if s.Attached { // a node of "up" or "demo"
		config.FS = thinfs.Disk
		var detach context.CancelFunc
		ctx, detach = context.WithCancel(ctx)
		go func() { // ends with the process, because the read cannot be interrupted
			_, _ = io.Copy(io.Discard, p.Stdin)
			detach()
		}()
	}
	ctx, unlimit := nodeproc.LimitMemory(ctx, config.Memory)
	defer unlimit()
	node, err := embedded.Start(ctx, config, registry)
	if err != nil {
		return err
	}
	if url := node.ConsoleURL(); url != "" {
		config.Logger.Info("opened the console", "url", url)
	}
	go func() {
		if node.Ready(ctx) == nil {
			ready(config.Name, node)
		}
	}()
	select {
	case <-ctx.Done():
	case <-node.Served(): // Stop returns the reason
	}
	return node.Stop(context.WithoutCancel(ctx))
}

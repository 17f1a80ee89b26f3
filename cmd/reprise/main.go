package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/admin"
	"github.com/reprise-run/reprise/cmd/reprise/internal/agents"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/flow"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/cmd/reprise/internal/nodes"
	"github.com/reprise-run/reprise/internal/nodeproc"
	"github.com/reprise-run/reprise/internal/settings"
)

func main() {
	nodeproc.Prepare()
	cobra.EnableCommandSorting = false // the order in the code is the order in the help
	// The first signal starts an orderly stop, which has a time limit.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, exitAtNextInterrupt)
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// exitAtNextInterrupt lets a person cut an orderly stop short.
func exitAtNextInterrupt() {
	time.Sleep(time.Second) // a terminal and a parent process may both pass the first Ctrl-C on
	interrupt := make(chan os.Signal, 1)
	signal.Notify(interrupt, os.Interrupt)
	<-interrupt
	_, logsJSON := slog.Default().Handler().(*slog.JSONHandler) // see logLibrariesTo
	(&cli.Program{Stderr: os.Stderr, LogsJSON: logsJSON}).Note("ended at once, because of a second Ctrl-C")
	os.Exit(cli.ExitInterrupted)
}

// run runs the command line and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	stdout, stderr = cli.Guarded{Raw: stdout}, cli.Guarded{Raw: stderr}
	p := &cli.Program{Stdin: stdin, Stdout: stdout, Stderr: stderr}
	root := rootCommand(p)
	if cmd, rest, err := root.Find(args); err == nil && cmd.CommandPath() == "reprise server" {
		p.LogsJSON = settings.AsksForJSON(rest)
	}
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return cli.ExitOK
	}
	code := cli.ExitCode(err)
	if !p.Began { // cobra found a mistake in the command line
		code = cli.ExitUsage
	}
	if p.LogsJSON {
		settings.JSONLogger(stderr, slog.LevelInfo).Error("exited with an error", "error", err, "code", code)
		return code
	}
	if p.AsksForJSON(command, args) {
		p.PrintJSONError(err, code)
		return code
	}
	p.PrintError(err)
	if code == cli.ExitUsage && !p.Began {
		if meant := cmp.Or(cli.Misspelt(command, err), cli.SplitValue(command.Flags(), args)); meant != "" {
			cli.Printf(stderr, "Did you mean %s?\n", meant)
		}
		cli.Printf(stderr, "%s\n", howToUse(command))
	}
	// A refused read is no ErrOverloaded, but has its text.
	if code == cli.ExitUnreachable && !strings.Contains(err.Error(), client.ErrOverloaded.Error()) {
		cli.Printf(stderr, "%s\n", unreachableHint(err))
	}
	return code
}

// unreachableHint says where to look if a call has found nobody to serve it. Only the text of an
// error tells that a node misses others.
func unreachableHint(err error) string {
	if errors.Is(err, client.ErrFrozen) {
		return `An operator has run "reprise cluster freeze". Reads still work.`
	}
	if errors.Is(err, client.ErrIssuerDown) {
		return `The node runs, but cannot reach the provider that has signed your token. Try again later, or use a static token or a certificate.`
	}
	if strings.Contains(err.Error(), "does not belong to a cluster yet") {
		return `The node runs, and its log says what it waits for. If its volume is not mounted, mount it. If there has never been a cluster, run "reprise cluster create".`
	}
	if strings.Contains(err.Error(), cluster.ErrUnavailable.Error()) {
		return `The node runs. "reprise cluster" shows which nodes or leaders it misses.`
	}
	return `Is a node running there? --address takes a node's API address, not its peer or gossip address. "reprise dev" starts a local node.`
}

// howToUse returns a hint about where to read the usage of a command.
func howToUse(command *cobra.Command) string {
	if !command.HasParent() {
		return `Run "reprise help" for a list of commands, "reprise help COMMAND" for one of them.`
	}
	return fmt.Sprintf("Run %q for usage.", command.Root().Name()+" help"+strings.TrimPrefix(command.CommandPath(), command.Root().Name()))
}

func rootCommand(p *cli.Program) *cobra.Command {
	root := &cobra.Command{
		Use:   "reprise",
		Short: "Durable orchestrations on a cluster of equal nodes",
		Example: `  reprise dev                                                run a node for your own workers until Ctrl-C
  reprise up                                                 run a local cluster until Ctrl-C
  reprise start hello --input '["Tokyo","Seattle"]' --wait   run an orchestration on it`,
		SilenceErrors: true,
		SilenceUsage:  true,
		// Args stays unset. With it, cobra would complain about the flags of an unknown command
		// before it says that the command is unknown.
		PersistentPreRun: func(cmd *cobra.Command, _ []string) {
			p.Began = true
			p.Connection = cli.ConnectionFlags(cmd.Flags()) // before the environment sets more
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for _, group := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Try it on this machine:", []*cobra.Command{nodes.DevCommand(p), nodes.UpCommand(p), nodes.DemoCommand(p)}},
		{"Single sign-on:", []*cobra.Command{nodes.LoginCommand(p), nodes.LogoutCommand(p)}},
		{"A task hub at a glance:", []*cobra.Command{instances.NowCommand(p), instances.CodeCommand(p), instances.WorkersCommand(p)}},
		{"Releases of workers:", []*cobra.Command{instances.ReleasesCommand(p), instances.CanaryCommand(p), instances.WithdrawCommand(p)}},
		{"Orchestrations:", append([]*cobra.Command{
			instances.StartCommand(p), instances.WaitCommand(p), instances.WatchCommand(p), instances.TailCommand(p), instances.StatusCommand(p), instances.WhyCommand(p), instances.StackCommand(p), instances.HistoryCommand(p), instances.TimelineCommand(p), instances.ReproCommand(p),
			instances.ListCommand(p), instances.CountCommand(p), instances.JobCommand(p), instances.BatchCommand(p), flow.ScheduleCommand(p),
			instances.RaiseCommand(p), instances.QueryCommand(p), instances.UpdateCommand(p), instances.CancelCommand(p), instances.TerminateCommand(p),
		}, instances.SteeringCommands(p)...)},
		{"Flow control:", []*cobra.Command{flow.QueueCommand(p), flow.LimiterCommand(p)}},
		{"Stuck activities:", []*cobra.Command{instances.RetryCommand(p), instances.ResolveCommand(p)}},
		{"Activities that finish outside the cluster:", []*cobra.Command{instances.CompleteCommand(p), instances.FailCommand(p)}},
		{"Entities:", []*cobra.Command{instances.SignalCommand(p), instances.CallCommand(p), instances.EntityCommand(p), instances.EntitiesCommand(p)}},
		{"Files:", []*cobra.Command{instances.BlobCommand(p)}},
		{"Coding agents:", []*cobra.Command{agents.MCPCommand(p, cluster.Release)}},
		{"Clusters:", []*cobra.Command{
			nodes.InitCommand(p), nodes.ServerCommand(p), admin.ClusterCommand(p), admin.HubCommand(p), nodes.AccessCommand(p), nodes.TokenCommand(p), nodes.PayloadKeyCommand(p),
			admin.BackupCommand(p), admin.RestoreCommand(p), admin.RecoverCommand(p),
		}},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range group.commands {
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(versionCommand(p), hostCommand(p))
	cli.UseParsers(root)
	p.AcceptTyped(root)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		if cmd == root {
			cli.Printf(cmd.OutOrStdout(), exitCodes)
		} else if meant := cli.Misspelt(cmd, nil); meant != "" { // some groups answer an unknown command with their help
			cli.Printf(p.Stderr, "Did you mean %s?\n", meant)
		}
	})
	return root
}

// exitCodes is the end of "reprise help".
const exitCodes = `
Exit codes:
  0    success; start --wait, wait, watch and tail: the orchestration completed
  1    the orchestration failed, or was canceled or terminated
  2    mistake in the command line or the settings
  3    there is no such instance, node, blob or backup
  4    the cluster is not reachable, or overloaded
  5    refused, for example because the ID is in use or the input is too large
  6    --timeout passed
  7    the disk, the data directory or the backup is not usable, or the node was removed
  8    rewind: the orchestration was rewound, and needs a decision
  9    server: the node must restart to replace its replicas
  130  interrupted
`

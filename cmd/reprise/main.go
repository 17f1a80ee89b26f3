package main

import (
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
	"github.com/reprise-run/reprise/cluster/rpc"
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
	(&program{stderr: os.Stderr, logsJSON: logsJSON}).note("ended at once, because of a second Ctrl-C")
	os.Exit(exitInterrupted)
}

// run runs the command line and returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	stdout, stderr = guarded{stdout}, guarded{stderr}
	p := &program{stdin: stdin, stdout: stdout, stderr: stderr}
	root := p.command()
	if cmd, rest, err := root.Find(args); err == nil && cmd.CommandPath() == "reprise server" {
		p.logsJSON = settings.AsksForJSON(rest)
	}
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	code := exitCode(err)
	if !p.began { // cobra found a mistake in the command line
		code = exitUsage
	}
	if p.logsJSON {
		settings.JSONLogger(stderr, slog.LevelInfo).Error("exited with an error", "error", err, "code", code)
		return code
	}
	p.printError(err)
	if code == exitUsage && !p.began {
		if meant := splitValue(command.Flags(), args); meant != "" {
			printf(stderr, "Did you mean %s?\n", meant)
		}
		printf(stderr, "%s\n", howToUse(command))
	}
	// A refused read is no ErrOverloaded, but has its text.
	if code == exitUnreachable && !strings.Contains(err.Error(), client.ErrOverloaded.Error()) {
		printf(stderr, "%s\n", unreachableHint(err))
	}
	return code
}

// unreachableHint says where to look if a call has found nobody to serve it. Only the text of an
// error tells that a node has answered.
func unreachableHint(err error) string {
	if errors.Is(err, client.ErrFrozen) {
		return `An operator has run "reprise cluster freeze". Reads still work.`
	}
	if strings.Contains(err.Error(), rpc.ErrUnavailable.Error()) {
		return `The node runs. "reprise cluster" shows which nodes or leaders it misses.`
	}
	return `Is a node running there? --address takes a node's API address, not its peer or gossip address. "reprise up" starts a local cluster.`
}

// howToUse returns a hint about where to read the usage of a command.
func howToUse(command *cobra.Command) string {
	if !command.HasParent() {
		return `Run "reprise help" for a list of commands, "reprise help COMMAND" for one of them.`
	}
	return fmt.Sprintf("Run %q for usage.", command.Root().Name()+" help"+strings.TrimPrefix(command.CommandPath(), command.Root().Name()))
}

// program is what all commands share.
type program struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	// began is set when the command line is valid and the command starts.
	began bool
	// connection has the [connectionFlags] of the command line.
	connection []string
	// logsJSON is set if the command is a node with --log-format json.
	logsJSON bool
	// rawText is --raw of "tail".
	rawText bool
}

// note writes a remark to standard error, where programs that read the output do not see
// it. The command has succeeded.
func (p *program) note(format string, args ...any) {
	if p.logsJSON {
		settings.JSONLogger(p.stderr, slog.LevelInfo).Warn(fmt.Sprintf(format, args...))
		return
	}
	printf(p.stderr, "reprise: "+format+"\n", args...)
}

// printError prints why the command has failed.
func (p *program) printError(err error) {
	switch list, ok := err.(*listError); {
	case !p.began: // the text is cobra's, and about the command line
		p.note("%s", layout(err.Error()))
	case ok:
		p.note("%v:", list.err)
		for _, item := range list.items {
			printf(p.stderr, "%s\n", item)
		}
	default:
		p.note("%s", indented(err.Error(), "  "))
	}
}

// listError is an error with a list, which has an item on each line.
type listError struct {
	err   error
	items []string
}

func (e *listError) Error() string { return e.err.Error() + ":\n" + strings.Join(e.items, "\n") }
func (e *listError) Unwrap() error { return e.err }

func (p *program) command() *cobra.Command {
	root := &cobra.Command{
		Use:   "reprise",
		Short: "Durable orchestrations on a cluster of equal nodes",
		Example: `  reprise up                                                 run a local cluster until Ctrl-C
  reprise start hello --input '["Tokyo","Seattle"]' --wait   run an orchestration on it`,
		SilenceErrors: true,
		SilenceUsage:  true,
		// Args stays unset. With it, cobra would complain about the flags of an unknown command
		// before it says that the command is unknown.
		PersistentPreRun: func(cmd *cobra.Command, _ []string) {
			p.began = true
			p.connection = connectionFlags(cmd.Flags()) // before the environment sets more
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for _, group := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Try it on this machine:", []*cobra.Command{p.upCommand(), p.demoCommand()}},
		{"A task hub at a glance:", []*cobra.Command{p.nowCommand(), p.codeCommand(), p.workersCommand()}},
		{"Orchestrations:", []*cobra.Command{
			p.startCommand(), p.waitCommand(), p.watchCommand(), p.tailCommand(), p.statusCommand(), p.whyCommand(), p.historyCommand(), p.timelineCommand(), p.reproCommand(),
			p.listCommand(), p.countCommand(), p.jobCommand(), p.scheduleCommand(),
			p.raiseCommand(), p.queryCommand(), p.updateCommand(), p.cancelCommand(), p.terminateCommand(),
			p.suspendCommand(), p.resumeCommand(), p.letFailCommand(), p.restartCommand(), p.rewindCommand(), p.forkCommand(), p.purgeCommand(),
		}},
		{"Flow control:", []*cobra.Command{p.queueCommand(), p.limiterCommand()}},
		{"Activities that do not get on:", []*cobra.Command{p.retryCommand(), p.resolveCommand()}},
		{"Activities that finish outside the cluster:", []*cobra.Command{p.completeCommand(), p.failCommand()}},
		{"Entities:", []*cobra.Command{p.signalCommand(), p.callCommand(), p.entityCommand(), p.entitiesCommand(), p.failedSignalsCommand(), p.dismissCommand()}},
		{"Clusters:", []*cobra.Command{
			p.initCommand(), p.serverCommand(), p.clusterCommand(), p.hubCommand(), p.accessCommand(), p.tokenCommand(), p.payloadKeyCommand(),
			p.backupCommand(), p.restoreCommand(), p.recoverCommand(),
		}},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range group.commands {
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(p.versionCommand())
	useParsers(root)
	p.acceptTyped(root)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		if cmd == root {
			printf(cmd.OutOrStdout(), exitCodes)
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
  3    there is no such instance, node or backup
  4    the cluster is not reachable, or overloaded
  5    refused, for example because the ID is in use or the input is too large
  6    --timeout passed
  7    the disk, the data directory or the backup is not usable, or the node was removed
  130  interrupted
`

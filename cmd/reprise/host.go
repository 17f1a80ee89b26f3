package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/host"
)

func hostCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "host",
		Short: "Run the code of a program in TypeScript or Python",
		Long: `Run the code of a program in TypeScript or Python, and make its calls to the cluster.
The program's package starts this command, and talks to it on standard input and output.
It ends with the program.`,
		Args:   cli.NoArguments,
		Hidden: true,
	}
	t.DialFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if cli.IsTerminal(p.Stdin) {
			return cli.Usage("this command is for the packages of TypeScript and Python, which start it themselves")
		}
		// A terminal sends Ctrl-C to the program, too. Only the program decides when both end, however many come.
		stops := make(chan os.Signal, 1)
		signal.Ignore(os.Interrupt, syscall.SIGTERM)
		signal.Notify(stops, os.Interrupt, syscall.SIGTERM)
		defer signal.Stop(stops)
		ctx, cancel := whileParentLives(context.WithoutCancel(cmd.Context()))
		defer cancel()
		return host.Run(ctx, host.Config{
			In: p.Stdin, Out: cli.Unguarded(p.Stdout), Log: slog.New(slog.NewTextHandler(p.Stderr, nil)), Stops: stops,
			Dial: func(s host.Settings) (*client.Client, error) { return dialForGuest(ctx, cmd, &t, s) },
		})
	}
	return cmd
}

// dialForGuest treats the settings as flags, so the variables and defaults are those of all commands.
func dialForGuest(ctx context.Context, cmd *cobra.Command, t *cli.Target, s host.Settings) (*client.Client, error) {
	t.Token, t.PayloadKeys = s.Token, s.PayloadKey
	var errs []error
	for flag, value := range map[string]string{
		"address": strings.Join(s.Addresses, ","), "task-hub": s.TaskHub, "token-file": s.TokenFile,
		"tls-cert": s.TLSCert, "tls-key": s.TLSKey, "tls-ca": s.TLSCA, "payload-key": s.PayloadKeyFile,
	} {
		if value != "" {
			errs = append(errs, cmd.Flags().Set(flag, value))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return t.Dial(ctx, cmd)
}

// whileParentLives covers a program that has forked: its children keep the host's input open after its death.
func whileParentLives(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	parent, ticker := os.Getppid(), time.NewTicker(250*time.Millisecond)
	go func() {
		defer cancel()
		defer ticker.Stop()
		for ctx.Err() == nil && os.Getppid() == parent {
			<-ticker.C
		}
	}()
	return ctx, cancel
}

package agents

import (
	"context"
	"io"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// MCPCommand returns "reprise mcp". The release is that of the program.
func MCPCommand(p *cli.Program, release string) *cobra.Command {
	t := cli.Target{Serves: true}
	var changes, deletes, payloads bool
	cmd := &cobra.Command{
		Use:   "mcp",
		Short: "Serve tools to a coding agent, with the Model Context Protocol",
		Long: `Serve tools to a coding agent, with the Model Context Protocol on standard input and output.
The agent's program starts this command, and it ends when its input is closed.

Without flags, the agent can only read, and gets no payloads. It does get the texts of errors.
It never has more rights than the token or the certificate. --timeout applies to each call.`,
		Example: `  reprise mcp
  reprise mcp --task-hub orders --allow-changes`,
		Args: cli.NoArguments,
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&changes, "allow-changes", false, "offer tools that retry, rewind, resume and cancel runs, and send them events")
	cmd.Flags().BoolVar(&deletes, "allow-deletes", false, "with --allow-changes: also offer tools that terminate and purge runs")
	cmd.Flags().BoolVar(&payloads, "allow-payloads", false, "show the agent inputs, results and states")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		s := server{target: &t, client: c.WithoutPayloads()}
		if payloads {
			if err := t.NeedPayloads("--allow-payloads"); err != nil {
				return err
			}
			s.client, s.payloads = c, true
		}
		switch {
		case deletes && !changes:
			return cli.Usage("--allow-deletes needs --allow-changes, too")
		case deletes:
			s.allowed = api.Deletes
		case changes:
			s.allowed = api.Changes
		}
		offered, err := s.offer(release)
		if err != nil {
			return err
		}
		input, ok := p.Stdin.(io.ReadCloser) // closing it ends a read when a signal comes
		if !ok {
			input = io.NopCloser(p.Stdin)
		}
		return offered.Run(ctx, &mcp.IOTransport{Reader: input, Writer: staysOpen{p.Stdout}})
	})
	return cmd
}

type staysOpen struct{ io.Writer }

func (staysOpen) Close() error { return nil }

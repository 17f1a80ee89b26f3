package instances

import (
	"context"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// WaitCommand returns "reprise wait".
func WaitCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "wait ID",
		Short: "Wait for the end of an instance, and print its output as JSON",
		Args:  cli.OneID,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		return printOutcome(ctx, p, c, history.InstanceID(args[0]))
	})
	return cmd
}

// noteParks tells the user of each new reason for which a run is parked, such as an input that does not fit.
func noteParks(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var looking sync.WaitGroup
	looking.Go(func() {
		told := ""
		for pause := time.Second; chans.Sleep(ctx, pause); pause = min(2*pause, time.Minute) {
			// The wait itself reports a cluster that does not answer.
			if in, err := c.Status(ctx, id); err == nil && in.Parked != "" && in.Parked != told {
				told = in.Parked
				p.Note("%q is parked: %s; see %s", id, told, p.Hint(c, "why", string(id)))
			}
		}
	})
	return func() { cancel(); looking.Wait() }
}

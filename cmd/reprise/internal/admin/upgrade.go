package admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func upgradeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Let the nodes use what the new release stores differently",
		Long: `Let the nodes use what the new release stores differently. Run it when all nodes run the new
release and you are content with it: afterwards, no node can go back to the older one.

The command raises the format level of the cluster to the newest that all nodes know. The
cluster does that by itself when all nodes have supported that level for a day, or for the
time that "reprise server --upgrade-after" sets.

The command is refused while a node runs an older release, or is away.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		level, err := c.UpgradeCluster(ctx)
		if err != nil {
			return err
		}
		if t.Output == "json" {
			return p.PrintJSON(map[string]int{"formatLevel": level})
		}
		cli.Printf(p.Stdout, "The cluster has format level %d.\n", level)
		return nil
	})
	return cmd
}

// levelOf returns a line about the format level of a cluster, and whether it can rise.
func levelOf(d client.Cluster) string {
	switch {
	case d.NextFormatLevel == 0:
		return fmt.Sprintf("Format level %d\n", d.FormatLevel)
	case len(d.UpgradeWaitsFor) > 0:
		return fmt.Sprintf("Format level %d. It cannot rise to %d yet: %s\n", d.FormatLevel, d.NextFormatLevel, strings.Join(d.UpgradeWaitsFor, ", "))
	}
	return fmt.Sprintf("Format level %d. All nodes support %d: the cluster rises to it with \"reprise cluster upgrade\", or by itself after the time of --upgrade-after (a day by default)\n", d.FormatLevel, d.NextFormatLevel)
}

// formatOf returns the newest format level that a node knows.
func formatOf(n client.Node) string {
	if n.FormatLevel == 0 {
		return "-"
	}
	return strconv.Itoa(n.FormatLevel)
}

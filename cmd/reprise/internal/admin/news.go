package admin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func newsCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var commits bool
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Print a line when nodes or leaders go and come back, until Ctrl-C",
		Long: `Print which nodes are down or overloaded, and which partitions have no leader: now, and
whenever that changes. With -o json, each line is an object.`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&commits, "commits", false, "also print a line after something was committed, at most ten a second")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		last := ""
		for news, err := range c.Changes(ctx) {
			if err != nil {
				return err
			}
			text := cmp.Or(strings.Join(news.Notices, " "), "All nodes are up, and all partitions have leaders.")
			if text == last && !commits {
				continue
			}
			last = text
			if t.Output == "json" {
				err = p.PrintJSONLine(news)
			} else {
				err = cli.Printf(p.Stdout, "%s  %s\n", cli.ShownTime(time.Now()), text)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return cmd
}

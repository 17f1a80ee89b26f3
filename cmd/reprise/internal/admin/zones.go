package admin

import (
	"slices"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/raftlog"
)

// zoneCell returns the last cell of a row in the table of nodes. Only a cluster with zones has that column.
func zoneCell(d client.Cluster, text string) cli.Layout {
	if !slices.ContainsFunc(d.Nodes, func(n client.Node) bool { return n.Zone != "" }) {
		return ""
	}
	return cli.Sprintf("\t%s", cli.OrDash(text))
}

// printSurvival says which losses the cluster survives, and what stops without a zone.
func printSurvival(p *cli.Program, d client.Cluster) {
	if len(d.Losses) == 0 {
		return
	}
	cli.Printf(p.Stdout, "\n")
	for _, sentence := range d.Survival() {
		cli.Printf(p.Stdout, "%s\n", sentence)
	}
	for _, loss := range d.Losses {
		if loss.Zone == "" || len(loss.Stops) == 0 {
			continue
		}
		var stops []string
		for _, id := range loss.Stops {
			stops = append(stops, groupName(raftlog.GroupID(id)))
		}
		if len(stops) == len(d.Partitions) {
			stops = []string{"all partitions"}
		}
		cli.Printf(p.Stdout, "  Without zone %s: %s\n", loss.Zone, strings.Join(stops, ", "))
	}
}

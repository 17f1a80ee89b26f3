package admin

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// diskOf says how much space a node has.
func diskOf(n client.Node) string {
	if n.DiskSize == 0 {
		return "-"
	}
	text := fmt.Sprintf("%.1f GB free", float64(n.DiskFree)/1e9)
	if n.DiskFree < 1e9 {
		text = fmt.Sprintf("%d MB free", n.DiskFree/1e6)
	}
	switch {
	case n.DiskFull:
		text += ", FULL"
	case n.DiskLow:
		text += ", LOW"
	}
	return text
}

// printDisks says which nodes need space, and what it causes if they do not get it.
func printDisks(p *cli.Program, d client.Cluster) {
	var low []string
	for _, n := range d.Nodes {
		if n.DiskLow {
			low = append(low, n.Name)
		}
	}
	if len(low) == 0 {
		return
	}
	cli.Printf(p.Stdout, `
DISK: %s: too little free space. Delete other files there, or enlarge the disk. Clients can
start nothing new in a partition if a majority of its nodes is LOW. Nothing runs there if a
majority is FULL. A node ends when nothing at all is free.
`, strings.Join(low, ", "))
}

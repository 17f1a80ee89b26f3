package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/userfile"
	"github.com/reprise-run/reprise/raftlog"
)

// recoverSettings are the flags of "reprise recover" and "reprise recover inspect".
type recoverSettings struct {
	dirs, reports, lost, groups []string
	yes, acceptDamaged          bool
	output                      string
}

func (s *recoverSettings) flags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&s.dirs, "data-dir", nil, "data `directories` of stopped nodes, comma-separated")
	cli.OutputFlag(cmd, &s.output)
}

// check checks the flags that both commands have. The environment cannot set them: a
// recovery must do what its command line says.
func (s *recoverSettings) check() error {
	if len(s.dirs) == 0 {
		return cli.Usage("want the --data-dir of a stopped node")
	}
	return cli.CheckOutput(s.output)
}

// RecoverCommand returns "reprise recover".
func RecoverCommand(p *cli.Program) *cobra.Command {
	var s recoverSettings
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover partitions after a majority of their disks was lost or damaged",
		Long: `Recover partitions after a majority of their disks was lost or damaged.

Each partition, and the system group, needs a majority of its replicas. If the disks of
a majority are lost, the group stays down, and the nodes say so in their logs. This
command lets the group continue from one remaining replica: the one with the longest log.
Everything that only the lost replicas had stored is lost. If the disks still exist,
bring them back instead.

A damaged replica has lost the end of its log, or its disk is an old copy. It does not
vote, but a group can continue from it if nothing better is left. The command says what
may be missing then, and wants --accept-damaged. It also wants that if a node in --lost
has reported that its stores do not open: that node may hold newer work.

  1. Stop the remaining nodes. Keep the lost nodes stopped.
  2. On the machine of each remaining node, see what it has:
       reprise recover inspect --data-dir DIR
     With -o json the output is a report, which you can copy to another machine.
  3. On each of these machines, see what the command would do. Then repeat it with --yes:
       reprise recover --data-dir DIR --lost n2,n3 --report n4.json
     --lost names the nodes whose disks are lost. --report gives the reports of the other
     nodes; the command says which ones it needs.
  4. Destroy the old data directories of the lost nodes, and all copies. A majority of
     old replicas could elect a leader and serve beside the recovered cluster. If they
     are only damaged, move them to where no node starts with them, and keep them.
  5. Start the remaining nodes. Then start the lost nodes with empty data directories,
     under their old names, with --join and without --bootstrap-expect. They get new
     replicas. Without Join, an empty embedded node would create a cluster of its own.

docs/operate/recovery.md explains the details.`,
		Args: cobra.NoArgs,
	}
	s.flags(cmd)
	f := cmd.Flags()
	f.StringSliceVar(&s.reports, "report", nil, "`files` that \"recover inspect -o json\" wrote about other nodes")
	f.StringSliceVar(&s.lost, "lost", nil, "`names` of the nodes whose disks are lost")
	f.StringSliceVar(&s.groups, "group", nil, "recover only these `partitions`, or system (default all that need it)")
	f.BoolVar(&s.acceptDamaged, "accept-damaged", false, "also recover partitions that may have lost data because replicas are damaged")
	f.BoolVar(&s.yes, "yes", false, "recover; without it, the command only shows what it would do")
	cmd.RunE = func(*cobra.Command, []string) error { return runRecover(p, s) }
	cmd.AddCommand(inspectCommand(p))
	return cmd
}

func inspectCommand(p *cli.Program) *cobra.Command {
	var s recoverSettings
	cmd := &cobra.Command{
		Use:   "inspect",
		Short: "Show what stopped nodes have on their disks",
		Long: `Show what stopped nodes have on their disks. For each replica, that is its identity and
term, where its log ends and when that was written, how far the log is applied, and the
voters. The command changes nothing.`,
		Args: cobra.NoArgs,
	}
	s.flags(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := s.check(); err != nil {
			return err
		}
		nodes, err := cluster.Inspect(cluster.RecoverConfig{DataDirs: s.dirs})
		if err != nil {
			return err
		}
		if s.output == "json" {
			return p.PrintJSON(nodes)
		}
		return printStopped(p, nodes)
	}
	return cmd
}

// config returns the flags as package cluster wants them.
func (s *recoverSettings) config() (cluster.RecoverConfig, error) {
	c := cluster.RecoverConfig{DataDirs: s.dirs, Lost: s.lost, AcceptDamaged: s.acceptDamaged}
	if err := s.check(); err != nil {
		return c, err
	}
	if s.groups != nil && len(s.groups) == 0 { // perhaps from a variable that is not set
		return c, cli.Usage("--group is empty; give it a value, or leave it out to recover all that need it")
	}
	for _, g := range s.groups {
		if g == systemName {
			g = "0"
		}
		id, err := strconv.ParseUint(g, 10, 32)
		if err != nil {
			return c, cli.Usage("--group %q: want the number of a partition, or %s", g, systemName)
		}
		c.Groups = append(c.Groups, uint32(id))
	}
	for _, name := range s.reports {
		b, err := userfile.ReadFile(name, userfile.MaxSettingsBytes)
		if err != nil {
			return c, cli.Usage("read the report: %w", err)
		}
		var nodes []cluster.StoppedNode
		if err := json.Unmarshal(b, &nodes); err != nil {
			return c, cli.Usage("%s is not a report of \"reprise recover inspect -o json\": %w", name, userfile.PlaceJSON(err, b))
		}
		c.Reports = append(c.Reports, nodes...)
	}
	return c, nil
}

func runRecover(p *cli.Program, s recoverSettings) error {
	config, err := s.config()
	if err != nil {
		return err
	}
	if len(s.lost) > 0 {
		if err := warnOfRunning(p, s.lost, config); err != nil {
			return err
		}
	}
	act := cluster.PlanRecovery
	if s.yes {
		act = cluster.Recover
	}
	r, err := act(config)
	if err != nil {
		return err
	}
	if s.output == "json" {
		return p.PrintJSON(toRecoveryJSON(r, s.yes))
	}
	return printRecovery(p, r, s.yes)
}

// warnOfRunning warns of nodes that run, although their disks are said to be lost. They may have
// come back with empty disks. But perhaps only the connection to them was lost.
func warnOfRunning(p *cli.Program, lost []string, config cluster.RecoverConfig) error {
	nodes, err := cluster.Inspect(config)
	if err != nil {
		return err
	}
	for _, name := range lost {
		for _, n := range nodes {
			address := n.Addresses[name]
			c, err := net.DialTimeout("tcp", address, time.Second)
			if err != nil {
				continue
			}
			_ = c.Close() // nothing was sent
			p.Note("%s runs. Ask it before you add --yes: reprise cluster --address %s\nIf it shows leaders, its disk is not lost, and a recovery would destroy data.", name, address)
			break
		}
	}
	return nil
}

type (
	recoveryJSON struct {
		ClusterID string              `json:"clusterId"`
		Done      bool                `json:"done"`
		Groups    []groupRecoveryJSON `json:"groups"`
	}
	groupRecoveryJSON struct {
		Group     uint32           `json:"group"`
		Need      string           `json:"need"`
		Why       string           `json:"why"`
		Missing   string           `json:"missing,omitempty"` // because of damaged replicas
		Recovered bool             `json:"recovered"`         // or would be, with --yes
		Node      string           `json:"node,omitempty"`
		LastIndex uint64           `json:"lastIndex"`
		LastTerm  uint64           `json:"lastTerm"`
		LastTime  time.Time        `json:"lastTime,omitzero"`
		ServerID  string           `json:"serverId,omitempty"` // the new one
		Servers   []serverFateJSON `json:"servers"`
	}
	serverFateJSON struct {
		Node     string `json:"node"`
		ServerID string `json:"serverId"`
		Voter    bool   `json:"voter"`
		Fate     string `json:"fate"`
	}
)

func toRecoveryJSON(r cluster.Recovery, done bool) recoveryJSON {
	out := recoveryJSON{ClusterID: r.Cluster, Done: done, Groups: []groupRecoveryJSON{}}
	for _, g := range r.Groups {
		j := groupRecoveryJSON{
			Group: uint32(g.Group), Need: string(g.Need), Why: g.Reason(), Missing: g.Missing, Recovered: g.Chosen, Node: string(g.From.Server.Node()),
			LastIndex: g.From.LastIndex, LastTerm: g.From.LastTerm, LastTime: g.From.LastTime,
			ServerID: string(g.Identity), Servers: []serverFateJSON{},
		}
		for _, x := range g.Servers {
			j.Servers = append(j.Servers, serverFateJSON{string(x.ID.Node()), string(x.ID), x.Voter, string(x.Fate)})
		}
		out.Groups = append(out.Groups, j)
	}
	return out
}

// systemName is the name of group 0.
const systemName = "system"

func groupName(g raftlog.GroupID) string {
	if g == 0 {
		return systemName
	}
	return strconv.FormatUint(uint64(g), 10)
}

func writtenAt(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05.000 MST")
}

func printStopped(p *cli.Program, nodes []cluster.StoppedNode) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	for i, n := range nodes {
		if i > 0 {
			cli.Printf(w, "\n")
		}
		cli.Printf(w, "Node %s of cluster %s, in %s\n\n", n.Name, cli.OrDash(n.Cluster), n.DataDir)
		cli.Printf(w, "GROUP\tTERM\tLOG ENDS AT\tOF TERM\tWRITTEN\tAPPLIED\tVOTERS\tIDENTITY\tDAMAGE\n")
		for _, r := range n.Replicas {
			var voters []string
			for _, s := range r.Servers {
				if s.Voter {
					voters = append(voters, string(s.ID.Node()))
				}
			}
			cli.Printf(w, "%s\t%d\t%d\t%d\t%s\t%d\t%s\t%s\t%s\n", groupName(r.Group), r.Term, r.LastIndex, r.LastTerm,
				writtenAt(r.LastTime), r.Applied, cli.OrDash(strings.Join(voters, ",")), r.Server, cli.OrDash(strings.TrimSpace(r.Damage+" "+strings.Join(r.DamagedFiles, ","))))
		}
	}
	return w.Flush()
}

func printRecovery(p *cli.Program, r cluster.Recovery, done bool) error {
	cli.Printf(p.Stdout, "Cluster %s\n\n", r.Cluster)
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "GROUP\tCONTINUES FROM\tLOG ENDS AT\tOF TERM\tWRITTEN\tSERVERS\n")
	var notes []string
	kept, gone, damaged := names{}, names{}, names{}
	for _, g := range r.Groups {
		if !g.Chosen {
			notes = append(notes, fmt.Sprintf("Group %s is not recovered: %s.", groupName(g.Group), g.Reason()))
			continue
		}
		if g.Missing != "" {
			notes = append(notes, fmt.Sprintf("Group %s may lack acknowledged data after index %d, because replicas are damaged (%s).", groupName(g.Group), g.From.LastIndex, g.Missing))
		}
		var servers []string
		for _, s := range g.Servers {
			node := string(s.ID.Node())
			text := node + " " + string(s.Fate)
			if !s.Voter {
				text += " (no vote)"
			}
			servers = append(servers, text)
			switch s.Fate {
			case raftlog.FateIntact:
				kept[node] = true
			case raftlog.FateDamaged:
				kept[node], damaged[node] = true, damaged[node] || g.Missing != ""
			default:
				gone[node] = true
			}
		}
		kept[string(g.From.Server.Node())] = true
		cli.Printf(w, "%s\t%s\t%d\t%d\t%s\t%s\n", groupName(g.Group), g.From.Server.Node(), g.From.LastIndex, g.From.LastTerm, writtenAt(g.From.LastTime), strings.Join(servers, ", "))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, note := range notes {
		cli.Printf(p.Stdout, "\n%s\n", note)
	}
	printLoss(p, gone.and(damaged))
	maps.DeleteFunc(gone, func(name string, _ bool) bool { return kept[name] }) // it has other replicas
	if !done {
		printInstead(p, gone)
		cli.Printf(p.Stdout, `
NOTHING WAS CHANGED. To recover these groups, repeat the command with --yes.
`)
		return nil
	}
	printSteps(p, kept, gone)
	return nil
}

// names is a set of nodes.
type names map[string]bool

func (n names) and(more names) names {
	all := maps.Clone(n)
	for name, is := range more {
		all[name] = all[name] || is
	}
	return all
}

// String returns the names in order.
func (n names) String() string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(n)) {
		if n[name] {
			list = append(list, name)
		}
	}
	return strings.Join(list, ", ")
}

// printLoss says what a recovery loses if nodes have lost data.
func printLoss(p *cli.Program, nodes names) {
	if nodes.String() == "" {
		cli.Printf(p.Stdout, "\nNothing is lost: these logs have everything that the damaged ones had.\n")
		return
	}
	cli.Printf(p.Stdout, `
What is lost: everything that only %s had stored after the end of these logs. Callers
have already got an answer for it. So
  - an instance that was started then does not exist ("reprise status ID" exits with 3);
  - an instance that made progress then is back at an earlier turn;
  - an activity whose result was recorded then runs again.
The column WRITTEN shows since when that can have happened. If a node was down or behind,
that is all the work since then.
`, nodes)
}

// printInstead says how to lose less. The remaining nodes may not know whether a disk is lost or only damaged.
func printInstead(p *cli.Program, gone names) {
	if len(gone) == 0 {
		return
	}
	cli.Printf(p.Stdout, `
If the disks of %s are damaged and not lost, they may hold newer work, and --yes loses it.
  - If one of these nodes still runs or starts, let the others catch up first: see "If two nodes
    have damaged files" in docs/operate/recovery.md. It may not start again after a stop.
  - If you have a backup from after WRITTEN, restore that instead.
`, gone)
}

// printSteps says what to do after a recovery.
func printSteps(p *cli.Program, kept, gone names) {
	if len(gone) == 0 {
		cli.Printf(p.Stdout, `
DONE. Now start %s with their data directories as they are. Damaged replicas are replaced.
`, kept)
		return
	}
	cli.Printf(p.Stdout, `
DONE. Now
  1. destroy the old data directories of %[2]s, and all copies: a majority of old
     replicas could elect a leader and serve beside the recovered cluster. If they are
     only damaged, move them to where no node starts with them, and keep them;
  2. start %[1]s;
  3. start %[2]s with empty data directories, under their old names, with --join and
     without --bootstrap-expect; "reprise cluster" shows how they get new replicas.
     Without Join, an empty embedded node would create a cluster of its own.
`, kept, gone)
}

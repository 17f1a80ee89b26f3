package nodes

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/shell"
)

// InitCommand returns "reprise init".
func InitCommand(p *cli.Program) *cobra.Command {
	var dir, step string
	var zones, balancers []string
	var add, renew, newKeys bool
	cmd := &cobra.Command{
		Use:   "init [NAME=]HOST[:PORT]...",
		Short: "Write the certificates, keys and settings for a new cluster",
		Long: `Write what the hosts of a new cluster need: an authority, certificates, a gossip key,
tokens for you and for Prometheus, an access file and settings. It calls no host.

HOST is the name or IP address at which clients and other nodes reach a node. The nodes
are called n1, n2 and so on, unless you give a NAME. Each uses four ports from PORT on
(default 4001): for clients, other nodes, gossip and HTTP.

The settings expect the files in /etc/reprise and the data in /var/lib/reprise, as the
packages do. If all hosts are loopback, both stay in --dir, so that you can try it here.

Later, --add writes a directory for each further host, and --renew replaces node.crt in
the directory of each node. Names stay, and so do keys unless you add --new-keys.

--new-authority replaces the authority in three steps. Install the files of each step on all
hosts and clients before the next one. "trust" makes the new authority and adds it to each
ca.crt. "sign" gives each node a new key and a certificate of it. "finish" takes the old
authority out of each ca.crt.`,
		Example: `  reprise init a.example.org b.example.org c.example.org
  reprise init 10.0.1.5 10.0.2.5 10.0.3.5 --zones a,b,c --load-balancer reprise.example.org
  reprise init localhost:4001 localhost:4011 localhost:4021
  reprise init --add d.example.org --zones a
  reprise init --renew --new-keys
  reprise init --new-authority trust`,
		Args: func(cmd *cobra.Command, args []string) error {
			if newKeys && !renew {
				return errors.New("--new-keys needs --renew")
			}
			if step != "" || cmd.Flags().Changed("new-authority") {
				if authoritySteps[step] == nil || renew || add || len(args)+len(zones)+len(balancers) > 0 {
					return errors.New("--new-authority takes one of trust, sign and finish, and besides that only --dir")
				}
				return nil
			}
			if renew && (add || len(args)+len(zones) > 0) {
				return errors.New("--renew is for all nodes in --dir; it takes no hosts, --zones or --add")
			}
			if len(args) == 0 && !renew {
				return errors.New("want the name or IP address of each host, such as: reprise init 10.0.0.1 10.0.0.2 10.0.0.3")
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", "reprise-cluster", "`directory` for the files; a new one, except with --add, --renew and --new-authority")
	f.StringSliceVar(&zones, "zones", nil, "`zones` of the hosts, one for each and in the same order, comma-separated")
	f.StringSliceVar(&balancers, "load-balancer", nil, "further `names` or IP addresses at which clients reach any node; all certificates get them")
	f.BoolVar(&add, "add", false, "write the files for more hosts of the cluster in --dir")
	f.BoolVar(&renew, "renew", false, "replace the certificates of all nodes in --dir with ones for another year")
	f.BoolVar(&newKeys, "new-keys", false, "with --renew: replace the keys of the nodes, too")
	f.StringVar(&step, "new-authority", "", "take a `step` to replace the authority in --dir: trust, sign or finish")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		plan, err := newClusterPlan(dir, balancers)
		plan.newKeys = newKeys
		switch {
		case err != nil:
		case step != "":
			err = changeAuthority(p, plan, step, time.Now())
		case add:
			err = addNodes(p, plan, args, zones, time.Now())
		case renew:
			err = RenewCertificates(p, plan, time.Now())
		default:
			err = initCluster(p, plan, args, zones, time.Now())
		}
		if err != nil {
			return cli.Usage("%w", err)
		}
		return nil
	}
	return cmd
}

func initCluster(p *cli.Program, plan ClusterPlan, args, zones []string, now time.Time) error {
	if err := plan.addTyped(args, zones); err != nil {
		return err
	}
	if settings.PathExists(plan.Dir) {
		return fmt.Errorf("write %s: it exists, and may hold the keys of a cluster; give that one more hosts with --add, or choose a new directory with --dir", plan.Dir)
	}
	files, err := plan.files(now)
	if err != nil {
		return err
	}
	if err := writeTree(plan.Dir, files); err != nil {
		return fmt.Errorf("write %s: %w", plan.Dir, err)
	}
	if len(plan.hosts) < 3 {
		p.Note("a cluster needs three nodes to survive the loss of any one")
	}
	cli.Printf(p.Stdout, "Wrote %s.\n\n", plan.quoted())
	printFirstStep(p, plan, plan.hosts)
	cli.Printf(p.Stdout, "\n2. Create the cluster from here, once:\n\n")
	cli.Printf(p.Stdout, "     . %s\n     reprise cluster create --nodes %d\n     reprise cluster\n", plan.quoted(adminDir, "env"), len(plan.hosts))
	cli.Printf(p.Stdout, "\n3. Keep %s safe, and off the hosts: it can make any certificate.\n", plan.quoted())
	cli.Printf(p.Stdout, "   You need it for --add, and for --renew before %s.\n", now.Add(NodeCertLife).Format(time.DateOnly))
	cli.Printf(p.Stdout, "\ndocs/deploy/setup.md goes on with a load balancer, alerts and backups.\n")
	return nil
}

// writeTree makes a new directory with files, whose names are relative to it. The directory appears whole or not at all.
func writeTree(dir string, files map[string]string) (err error) {
	if settings.PathExists(dir) {
		return errors.New("it exists")
	}
	draft, err := os.MkdirTemp(filepath.Dir(dir), "."+filepath.Base(dir)+"-")
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: "create a directory in", Path: filepath.Dir(dir), Err: failed.Err}
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(draft)) }() // after the rename, nothing is there
	for name, text := range files {
		name = filepath.Join(draft, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		if err := writeNew(name, text); err != nil {
			return err
		}
	}
	return os.Rename(draft, dir)
}

// quoted returns a path in the plan's directory, for a shell.
func (plan ClusterPlan) quoted(name ...string) string {
	return shell.Quote(filepath.Join(plan.Dir, filepath.Join(name...)))
}

// printFirstStep says how to start the nodes of some hosts.
func printFirstStep(p *cli.Program, plan ClusterPlan, hosts []plannedHost) {
	if plan.local {
		cli.Printf(p.Stdout, "1. Start the nodes, each in its own terminal:\n\n")
		for _, h := range hosts {
			cli.Printf(p.Stdout, "     reprise server --config %s\n", plan.quoted(h.name, "reprise.yaml"))
		}
	} else {
		cli.Printf(p.Stdout, "1. Install the package on each host, and open its ports: all for TCP, the third also for UDP.\n   Copy its directory there:\n\n")
		for _, h := range hosts {
			cli.Printf(p.Stdout, "     %s to %s (ports %d to %d)\n", plan.quoted(h.name), h.host, h.port, h.port+httpOffset)
		}
		cli.Printf(p.Stdout, "\n   On the host, in that directory; delete it afterwards:\n\n")
		cli.Printf(p.Stdout, "     sudo install -g reprise -m 640 ./* %s/\n     sudo systemctl enable --now reprise\n", PackageConfigDir)
	}
}

package admin

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/stores"
)

// RestoreCommand returns "reprise restore".
func RestoreCommand(p *cli.Program) *cobra.Command {
	var from, id, output string
	var identities identityFiles
	var to cluster.RestoreConfig
	cmd := &cobra.Command{
		Use:   "restore --from PLACE --name NODE --data-dir DIR",
		Short: "Make a new cluster from a backup",
		Long: `Make a new cluster from a backup. The command fills the data directory of the first node.
Then start that node, and let the others join it with empty directories.

The new cluster is paused: you can look at it, but it runs nothing. Stop the old cluster, or both
would do the same work, and then run "reprise cluster resume".

It continues from the moment of the backup. Activities that ran then, run again. Starts, events,
updates and signals that were acknowledged later are lost, unless an outbox delivers them again.
"reprise cluster resume --help" says what to do about that.

After "reprise cluster freeze", a backup has everything. If the old cluster was never thawed, and
no other has run from this backup, add --still-frozen. The new cluster then repeats nothing.

With --partitions, the new cluster gets more or fewer partitions than the backup has.
The data directory then needs room for a temporary second copy of the state.`,
		Example: `  reprise restore --from /backups/orders --identity backup.key --name n1 --data-dir /var/lib/reprise
  reprise restore --from /backups/orders --name n1 --data-dir /var/lib/reprise --partitions 24`,
		Args: cobra.NoArgs,
	}
	cli.OutputFlag(cmd, &output)
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "`place` with the backups: "+stores.Places)
	f.StringVar(&id, "backup", "", "`ID` of the backup, or of a cluster for its newest; required if the place has several clusters (default the newest)")
	f.StringVar(&to.Name, "name", "", "`name` of the first node")
	f.StringVar(&to.DataDir, "data-dir", "", "its data `directory`, which must be empty or not exist")
	f.BoolVar(&to.Resume, "resume", false, "let the new cluster run as soon as it starts; the old one must have stopped")
	f.IntVar(&to.Partitions, "partitions", 0, "`number` of partitions of the new cluster (default as in the backup)")
	f.BoolVar(&to.StillFrozen, "still-frozen", false, "the backup is of a frozen cluster, and no cluster has done its work since")
	identities.flag(f)
	// The environment cannot set these flags: a restore must do what its command line says.
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cli.CheckOutput(output); err != nil {
			return err
		}
		if to.Name == "" || to.DataDir == "" {
			return cli.Usage("want the --name and the --data-dir of the first node of the new cluster")
		}
		if id == "" && cmd.Flags().Changed("backup") { // perhaps from a variable that is not set
			return cli.Usage("--backup is empty; give it an ID, or leave it out to restore the newest")
		}
		if cmd.Flags().Changed("partitions") && (to.Partitions < 1 || to.Partitions > cluster.MaxPartitions) {
			return cli.Usage("--partitions is %d; want 1 to %d, or leave it out to keep the number of the backup", to.Partitions, cluster.MaxPartitions)
		}
		store, err := openStore(from)
		if err != nil {
			return err
		}
		if store, err = identities.unlock(store); err != nil {
			return err
		}
		return restore(cmd.Context(), p, store, id, to, output)
	}
	return cmd
}

// restoredJSON is the output of "reprise restore -o json".
type restoredJSON struct {
	Backup    backup.Backup `json:"backup"`
	ClusterID string        `json:"clusterId"` // of the new cluster
	// Partitions is how many the new cluster has.
	Partitions int `json:"partitions"`
}

func restore(ctx context.Context, p *cli.Program, store backup.Store, id string, to cluster.RestoreConfig, output string) error {
	to.Logger = slog.New(slog.DiscardHandler) // the output says it
	if to.Resume {
		cli.Printf(p.Stderr, "Make sure that the old cluster does not run any more: it would do the same work a second time.\n")
	}
	ctx = p.NoteRetries(ctx)
	b, made, err := backup.Restore(ctx, store, id, to, showRestore(p))
	if err != nil {
		return err
	}
	if b.Frozen && !to.StillFrozen {
		p.Note("the backup is of a frozen cluster; if no cluster has done its work since, restore again with --still-frozen, or waiting AtMostOnce activities fail and completion tokens are refused")
	}
	if !to.StillFrozen {
		p.Note("runs on Microsoft's SDKs, and those that began below format level 8, get other idempotency keys if they now take another path; compare such runs with your services")
		cli.Printf(p.Stderr, "%s\n", lostMessages(b.Time, !to.Resume))
	}
	if !b.Frozen && made.Partitions != b.Partitions {
		p.Note("the cluster was not frozen for this backup, so what it did after %s is lost or runs again; if it still works, freeze it and back it up first", writtenAt(b.Time))
	}
	if output == "json" {
		return p.PrintJSON(restoredJSON{b, made.Cluster, made.Partitions})
	}
	cli.Printf(p.Stdout, `Restored backup %s, made at %s: %d rows, %s.
%s has the first node of the new cluster %s. Now
  1. start %s with this directory;
  2. start the other nodes with empty data directories, and with --join.
`, b.ID, writtenAt(b.Time), b.Rows, sizeText(b.Bytes), to.DataDir, made.Cluster, to.Name)
	if made.Partitions != b.Partitions {
		cli.Printf(p.Stdout, "The number of partitions is now %d; it was %d.\n", made.Partitions, b.Partitions)
	}
	if !to.Resume {
		cli.Printf(p.Stdout, "The cluster is paused. When the old one has stopped, let it run with \"reprise cluster resume\".\n")
	}
	return nil
}

// showRestore shows how far the backup is read, and then how far the rows are dealt out to other partitions.
func showRestore(p *cli.Program) func(backup.Progress) {
	read, bar := showProgress(p), cli.NewProgressBar(p.Stderr)
	if read == nil {
		return nil
	}
	return func(now backup.Progress) {
		if now.ToDeal == 0 {
			read(now)
			return
		}
		percent := int(100 * now.Dealt / now.ToDeal)
		bar.Show(percent, 100, fmt.Sprintf("%d %% of the rows are in their new partitions", percent))
	}
}

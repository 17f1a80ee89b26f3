package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/stores"
	"github.com/reprise-run/reprise/internal/units"
)

// openStore opens a place that the user has named.
func openStore(place string) (backup.Store, error) {
	store, err := stores.Open(place)
	if err != nil {
		return nil, cli.Usage("%w", err)
	}
	return store, nil
}

// BackupCommand returns "reprise backup".
func BackupCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var to string
	var encryptTo []string
	var o backup.Options
	cmd := &cobra.Command{
		Use:   "backup --to PLACE {--encrypt-to KEY | --plain}",
		Short: "Back up a running cluster",
		Long: `Back up a running cluster. PLACE is ` + stores.Places + `.

The backup has everything that was acknowledged before the command began. The first one
copies everything, later ones what has changed. If the command is interrupted, start it
again: it continues where it ended.

Give a public key of age with --encrypt-to. With --plain instead, whoever can read the backup sees all
inputs and results. A place that has had an encrypted backup refuses plain ones.

Without a --keep flag, all backups stay. With several, a backup stays if any of them keeps it.

For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For storage that is not Amazon's,
also set AWS_ENDPOINT_URL. If it wants the bucket in the host name, set
AWS_S3_ADDRESSING_STYLE=virtual.

For Azure, set AZURE_STORAGE_CONNECTION_STRING. Or set only AZURE_STORAGE_ACCOUNT, to use
a managed identity, a workload identity or "az login".`,
		Example: `  reprise backup --to /backups/orders --encrypt-to age1… --keep 7    back up, and keep the newest seven
  reprise backup verify /backups/orders --identity backup.key        read the newest backup, and check it
  reprise restore --from /backups/orders --identity backup.key --name n1 --data-dir /var/lib/reprise`,
		Args: cobra.NoArgs,
	}
	t.Flags(cmd)
	f := cmd.Flags()
	f.StringVar(&to, "to", "", "`place` for the backups")
	f.IntVar(&o.Keep, "keep", 0, "delete older backups of this cluster, except for so many; 0: keep all")
	f.DurationVar(&o.KeepAllFor, "keep-all-for", 0, "keep all backups up to this `age`, such as 2h, and delete others")
	f.DurationVar(&o.KeepHourlyFor, "keep-hourly-for", 0, "keep the last backup of each hour up to this `age`, such as 2d, and delete others")
	f.DurationVar(&o.KeepDailyFor, "keep-daily-for", 0, "keep the last backup of each day (UTC) up to this `age`, such as 30d, and delete others")
	f.BoolVar(&o.Plain, "plain", false, "do not encrypt the backup")
	f.BoolVar(&o.Full, "full", false, "copy everything again, for example after \"backup verify\" found damage")
	f.StringArrayVar(&encryptTo, "encrypt-to", nil, "encrypt for this public `key` of age, or for the keys in this file; can be repeated")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		switch err := o.Check(); {
		case o.Keep < 0:
			return cli.Usage("--keep %d is negative", o.Keep)
		case err != nil:
			return cli.Usage("%v", err)
		}
		store, err := openStore(to)
		if err != nil {
			return err
		}
		if o.EncryptTo, err = publicKeys(encryptTo); err != nil {
			return err
		}
		if o.Plain == (len(o.EncryptTo) > 0) {
			return wantKeyOrPlain("backup")
		}
		o.Progress = showProgress(p)
		r, err := backup.Create(p.NoteRetries(ctx), c, store, o)
		if r.ID == "" {
			return err
		}
		if r.Unrecorded != "" {
			p.Note("the backup is complete, but the cluster could not record it, so its metrics show an older one: %s", r.Unrecorded)
		}
		if t.Output == "json" {
			return cmp.Or(err, p.PrintJSON(r))
		}
		cli.Printf(p.Stdout, "Backup %s: %s. %s were copied, and take %s.\n", r.ID, sizeText(r.Bytes), sizeText(r.CopiedBytes), sizeText(r.AddedBytes))
		if r.Encrypted {
			cli.Printf(p.Stdout, "It is encrypted.\n")
		}
		if r.Frozen {
			cli.Printf(p.Stdout, "The cluster is frozen, so the backup has all that it has done.\n")
		}
		if len(r.Deleted) > 0 {
			cli.Printf(p.Stdout, "Deleted because of --keep: %s\n", strings.Join(r.Deleted, ", "))
		}
		if r.Postponed != "" {
			p.Note("old data stays for now: %s", r.Postponed)
		}
		return err
	})
	cmd.AddCommand(backupListCommand(p), backupVerifyCommand(p), backupDeleteCommand(p))
	return cmd
}

// inStore returns the RunE of a command whose first argument is a place with backups.
func inStore(p *cli.Program, output *string, do func(ctx context.Context, store backup.Store, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := cli.CheckOutput(*output); err != nil {
			return err
		}
		store, err := openStore(args[0])
		if err != nil {
			return err
		}
		return do(p.NoteRetries(cmd.Context()), store, args[1:])
	}
}

func backupListCommand(p *cli.Program) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list PLACE",
		Short: "Show the backups in a directory or in object storage",
		Args:  cobra.ExactArgs(1),
	}
	cli.OutputFlag(cmd, &output)
	cmd.RunE = inStore(p, &output, func(ctx context.Context, store backup.Store, _ []string) error {
		list, err := backup.List(ctx, store)
		if err != nil {
			return err
		}
		if output == "json" {
			return p.PrintJSON(list)
		}
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		cli.Printf(w, "BACKUP\tCLUSTER\tTIME\tROWS\tSIZE\tSTORED\tPROBLEM\tENCRYPTED\tFROZEN\n")
		yes := map[bool]string{true: "yes", false: "-"}
		for _, b := range list {
			cli.Printf(w, "%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\n", b.ID, b.Cluster, writtenAt(b.Time), b.Rows, sizeText(b.Bytes), sizeText(b.StoredBytes), cli.OrDash(b.Problem), yes[b.Encrypted], yes[b.Frozen])
		}
		return w.Flush()
	})
	return cmd
}

func backupVerifyCommand(p *cli.Program) *cobra.Command {
	var identities identityFiles
	var output string
	cmd := &cobra.Command{
		Use:   "verify PLACE [BACKUP | CLUSTER]",
		Short: "Read a backup, and check that it can be restored",
		Long: `Read a whole backup, by default the newest one, and check it. If it is damaged, the exit
code is 7, and the command names an older backup that is intact.

If the place has backups of several clusters, give the ID of a backup or of a cluster.`,
		Args: cobra.RangeArgs(1, 2),
	}
	identities.flag(cmd.Flags())
	cli.OutputFlag(cmd, &output)
	cmd.RunE = inStore(p, &output, func(ctx context.Context, store backup.Store, args []string) error {
		store, err := identities.unlock(store)
		if err != nil {
			return err
		}
		b, err := backup.Verify(ctx, store, optional(args), showProgress(p))
		if errors.Is(err, backup.ErrDamaged) {
			return fmt.Errorf("%w\nMake the next backup with --full, so that it does not build on damaged files", err)
		}
		if err != nil {
			return err
		}
		if output == "json" {
			return p.PrintJSON(b)
		}
		cli.Printf(p.Stdout, "Backup %s is intact: %d rows, %s.\n", b.ID, b.Rows, sizeText(b.Bytes))
		return nil
	})
	return cmd
}

func backupDeleteCommand(p *cli.Program) *cobra.Command {
	output := "table"
	cmd := &cobra.Command{
		Use:   "delete PLACE BACKUP",
		Short: "Delete a backup; others keep what they need of it",
		Args:  cobra.ExactArgs(2),
	}
	cmd.RunE = inStore(p, &output, func(ctx context.Context, store backup.Store, args []string) error {
		postponed, err := backup.Delete(ctx, store, args[0])
		if err != nil {
			return err
		}
		cli.Printf(p.Stdout, "Backup %s is deleted.\n", args[0])
		if postponed != "" {
			p.Note("its data stays for now: %s", postponed)
		}
		return nil
	})
	return cmd
}

// printLastBackup says when the last backup of a cluster was completed, if it has recorded one.
func printLastBackup(p *cli.Program, d client.Cluster) {
	if !d.LastBackup.IsZero() {
		cli.Printf(p.Stdout, "\nLast backup: %s\n", writtenAt(d.LastBackup))
	}
}

// optional returns the argument that can be left out.
func optional(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// showProgress returns a function that shows the progress of a backup on standard error.
func showProgress(p *cli.Program) func(backup.Progress) {
	bar := cli.NewProgressBar(p.Stderr)
	if !bar.Terminal {
		return nil // a scheduled job should be silent if it succeeds
	}
	return func(now backup.Progress) {
		text := fmt.Sprintf("%d of %d partitions, %s", now.Partitions, now.Of, sizeText(now.Bytes))
		if now.Expected > 0 {
			text += " of " + sizeText(max(now.Expected, now.Bytes))
		}
		if now.Retrying != "" {
			text += ", retrying"
		}
		bar.Show(now.Partitions, now.Of, text)
	}
}

// sizeText returns a number of bytes for people.
func sizeText(bytes uint64) string { return units.Size(bytes) }

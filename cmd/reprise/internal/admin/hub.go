package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/hubsettings"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/settings"
)

// HubCommand returns "reprise hub".
func HubCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hub",
		Short: "Show and change the settings of task hubs",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(hubListCommand(p), hubShowCommand(p), hubSetCommand(p), hubDeleteCommand(p), hubReadArchiveCommand(p))
	return cmd
}

func hubListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List task hubs with their settings",
		Args:  cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		hubs, err := c.TaskHubs(ctx)
		if err != nil {
			return err
		}
		return printHubs(p, t.Output, hubs)
	})
	return cmd
}

func hubShowCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "show [NAME]",
		Short: "Show a task hub; without a name, that of --task-hub",
		Args:  cobra.MaximumNArgs(1),
	}
	t.Flags(cmd)
	cmd.RunE = asksHub(&t, func(ctx context.Context, c *client.Client, _ []string) error {
		return showHub(ctx, p, c, t.Output, false)
	})
	return cmd
}

func hubSetCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var others, inherit, dryRun, plain bool
	var consent cli.Confirmation
	var s history.HubSettings
	var encryptTo []string
	cmd := &cobra.Command{
		Use:   "set [NAME]",
		Short: "Change settings of a task hub; without a name, that of --task-hub",
		Long: `Change settings of a task hub; without a name, that of --task-hub. Settings that you do not
name stay as they are.

Retention is for how long ended orchestrations stay, such as 36h or 30d, or "forever". When it
is over, the cluster purges them, with their histories. With --archive, it writes them to files before.
Each node needs that directory, or the variables for that storage, and "reprise purge" writes nothing there.
A new archive needs a public key in --encrypt-to, or --plain.

A shorter retention also applies to orchestrations that have ended already. The command says how
many it purges. It asks before a task hub that is not empty keeps less, and a script needs --yes.
The unit m means minutes, not months.

Limits apply to the whole cluster. Beyond one, clients cannot start orchestrations, and activities
wait. What runs goes on.`,
		Example: `  reprise hub set orders --retain-completed 30d --retain-failed 90d
  reprise hub set orders --open-instances 100000 --concurrent-activities 50
  reprise hub set --others --retain-completed forever`,
		Args: cobra.MaximumNArgs(1),
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&others, "others", false, "change the settings of all task hubs that have none of their own")
	cmd.Flags().BoolVar(&inherit, "inherit", false, "drop the settings of the task hub: from now on, it has those of all others")
	consent.Flag(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what the retention would purge")
	f := settingFlags(&s, &encryptTo)
	f.BoolVar(&plain, "plain", false, "do not encrypt the archive")
	cmd.Flags().AddFlagSet(f)
	cmd.RunE = asksHub(&t, func(ctx context.Context, c *client.Client, args []string) error {
		changed := cli.Given(f)
		switch {
		case others && (len(args) > 0 || inherit):
			return cli.Usage("--others stands alone, without a name and without --inherit")
		case inherit && len(changed) > 0:
			return cli.Usage("--inherit drops all settings, so it cannot be combined with --%s", changed[0].Name)
		case len(args) > 0 && cli.IsUnitOf(s.Limits.StoredBytes, args[0]):
			return cli.Usage("this would allow %d bytes to a task hub %q; write the size without a space, such as 10%[2]s", s.Limits.StoredBytes, args[0])
		case !inherit && len(changed) == 0:
			return cli.Usage("name at least one setting, such as --retain-completed 30d")
		}
		change := api.SetTaskHubParams{Others: others, Reset: inherit, KeepLess: true}
		if !others {
			change.TaskHub = c.TaskHubName()
		}
		if !inherit {
			change.Settings, change.PlainArchive = (*api.HubSettings)(&s), plain
		}
		for _, flag := range changed {
			field := history.HubField(strings.ReplaceAll(flag.Name, "-", "_"))
			if flag.Name == "plain" {
				field = history.HubEncryptTo
			}
			change.Fields = append(change.Fields, field)
		}
		if err := chooseKeys(ctx, c, change, encryptTo); err != nil {
			return err
		}
		preview, err := client.Do(ctx, c, api.PreviewTaskHub, change)
		switch {
		case err == nil:
		case dryRun || !consent.Yes || ctx.Err() != nil || errors.Is(err, client.ErrInvalid):
			return err
		default:
			p.Note("it is not known what this deletes: %v", err)
		}
		for _, consequence := range preview.Consequences {
			p.Note("%s", consequence)
		}
		if dryRun {
			p.Note("nothing was changed")
			return nil
		}
		if len(preview.Losses) > 0 && !consent.Yes {
			if err := consent.Ask(ctx, p, "%s", strings.Join(preview.Losses, ", and ")); err != nil {
				return err
			}
		}
		if _, err := client.Do(ctx, c, api.SetTaskHub, change); err != nil {
			return err
		}
		return showHub(ctx, p, c, t.Output, others)
	})
	return cmd
}

// settingFlags returns a flag for each setting. That of the keys may name files, so it fills encryptTo instead of s.
func settingFlags(s *history.HubSettings, encryptTo *[]string) *pflag.FlagSet {
	f := pflag.NewFlagSet("settings", pflag.ContinueOnError)
	for _, row := range hubsettings.Table {
		name := strings.ReplaceAll(row.Name, "_", "-")
		switch to := row.In(s).Addr().Interface().(type) {
		case *time.Duration:
			f.Var((*retentionTime)(to), name, row.Help)
		case *int64:
			f.Var((*settings.ByteSize)(to), name, row.Help)
		case *bool:
			f.BoolVar(to, name, false, row.Help)
		case *int:
			f.IntVar(to, name, 0, row.Help)
		case *string:
			if to == &s.EncryptTo {
				f.StringArrayVar(encryptTo, name, nil, row.Help)
			} else {
				f.StringVar(to, name, "", row.Help)
			}
		}
	}
	return f
}

// asksHub is [cli.Target.Asks] for a command whose argument may be the task hub.
func asksHub(t *cli.Target, do func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			if err := history.ValidateTaskHub(history.TaskHub(args[0])); err != nil {
				return cli.Usage("%w", err)
			}
			if err := cmd.Flags().Set("task-hub", args[0]); err != nil { // the environment must not replace it
				return cli.Usage("%w", err)
			}
		}
		return t.Asks(do)(cmd, args)
	}
}

// hubOf returns the task hub of the client, or the settings of all that have none of their own.
func hubOf(ctx context.Context, c *client.Client, others bool) (client.TaskHub, error) {
	if !others {
		return c.TaskHub(ctx)
	}
	hubs, err := c.TaskHubs(ctx)
	if err != nil || len(hubs) == 0 {
		return client.TaskHub{}, err
	}
	return hubs[0], nil
}

func showHub(ctx context.Context, p *cli.Program, c *client.Client, output string, others bool) error {
	hub, err := hubOf(ctx, c, others)
	if err != nil {
		return err
	}
	if output == "json" {
		return p.PrintJSON(newHubJSON(hub))
	}
	if err := printHubs(p, output, []client.TaskHub{hub}); err != nil {
		return err
	}
	switch limits := hub.Settings.Limits; { // perhaps a unit is missing
	case limits.StoredBytes > 0 && hub.Bytes >= limits.StoredBytes:
		p.Note("clients can start nothing in task hub %q: it has stored %s, which is over --stored-bytes; raise the limit, or purge orchestrations", hub.Name, sizeText(uint64(hub.Bytes)))
	case limits.OpenInstances > 0 && hub.Open >= int64(limits.OpenInstances):
		p.Note("clients can start nothing in task hub %q: %d orchestrations are open, as many as --open-instances allows", hub.Name, hub.Open)
	}
	return nil
}

// retentionTime is the value of a flag: a duration, or "forever", which is 0.
type retentionTime time.Duration

// Set implements [pflag.Value].
func (r *retentionTime) Set(text string) error {
	if _, err := parse.Word(text, "forever"); err == nil {
		*r = 0
		return nil
	}
	d, err := parse.Duration(text)
	if err != nil || d < history.MinRetention || d > history.MaxRetention {
		return errors.New("want a time such as 36h or 30d, or forever")
	}
	*r = retentionTime(d)
	return nil
}

// String implements [pflag.Value].
func (r *retentionTime) String() string {
	const day = 24 * time.Hour
	switch d := time.Duration(*r); {
	case d == 0:
		return ""
	case d%day == 0:
		return strconv.Itoa(int(d/day)) + "d"
	default:
		return d.String()
	}
}

// Type implements [pflag.Value].
func (r *retentionTime) Type() string { return "time" }

// stays returns a time of retention for people and for JSON.
func stays(d time.Duration) string {
	if text := (*retentionTime)(&d).String(); text != "" {
		return text
	}
	return "forever"
}

// hubJSON is a task hub for programs.
type hubJSON struct {
	Name                 string   `json:"name"` // empty: all without settings of their own
	Own                  bool     `json:"own"`
	Deleted              bool     `json:"deleted"` // is being deleted
	Open                 int64    `json:"open"`
	Ended                int64    `json:"ended"`
	Bytes                int64    `json:"bytes"` // of all histories and entities
	RetainCompleted      string   `json:"retainCompleted"`
	RetainFailed         string   `json:"retainFailed"`
	RetainCanceled       string   `json:"retainCanceled"`
	RetainTerminated     string   `json:"retainTerminated"`
	RetainEntities       string   `json:"retainEntities"`
	Archive              string   `json:"archive"`
	EncryptTo            []string `json:"encryptTo,omitempty"`
	StartsPerSecond      int      `json:"startsPerSecond"`
	OpenInstances        int      `json:"openInstances"`
	StoredBytes          int64    `json:"storedBytes"`
	ConcurrentActivities int      `json:"concurrentActivities"`
	KeepExecutions       int      `json:"keepExecutions,omitempty"`
	AcceptPlain          bool     `json:"acceptPlain,omitempty"`
}

func newHubJSON(h client.TaskHub) hubJSON {
	keep, limits := h.Settings.Retain, h.Settings.Limits
	return hubJSON{
		Name: string(h.Name), Own: h.Own, Deleted: h.Settings.Deleted, Open: h.Open, Ended: h.Ended, Bytes: h.Bytes,
		RetainCompleted: stays(keep.Completed), RetainFailed: stays(keep.Failed),
		RetainCanceled: stays(keep.Canceled), RetainTerminated: stays(keep.Terminated), RetainEntities: stays(keep.Entities),
		Archive: h.Settings.Archive, EncryptTo: strings.Fields(h.Settings.EncryptTo), StartsPerSecond: limits.StartsPerSecond, OpenInstances: limits.OpenInstances,
		StoredBytes: limits.StoredBytes, ConcurrentActivities: limits.ConcurrentActivities,
		KeepExecutions: h.Settings.KeepExecutions, AcceptPlain: h.Settings.AcceptPlain,
	}
}

func printHubs(p *cli.Program, output string, hubs []client.TaskHub) error {
	if output == "json" {
		all := []hubJSON{}
		for _, h := range hubs {
			all = append(all, newHubJSON(h))
		}
		return p.PrintJSON(all)
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "TASK HUB\tOPEN\tENDED\tSTORED\tCOMPLETED STAY\tFAILED\tCANCELED\tTERMINATED\tLIMITS\tARCHIVE\n")
	for _, h := range hubs {
		name := string(h.Name)
		if name == "" {
			name = "(all others)"
		}
		if h.Settings.Deleted {
			name += " (is being deleted)"
		}
		if n := h.Settings.KeepExecutions; n > 0 {
			name += fmt.Sprintf(" (keeps earlier executions: %d)", n)
		}
		if h.Settings.AcceptPlain {
			name += " (accepts plain payloads)"
		}
		if stay := h.Settings.Retain.Entities; stay > 0 {
			name += " (idle entities stay " + stays(stay) + ")"
		}
		keep, archive := h.Settings.Retain, cmp.Or(h.Settings.Archive, "-")
		if h.Settings.EncryptTo != "" {
			archive += " (encrypted)"
		}
		cli.Printf(w, "%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", name, h.Open, h.Ended, sizeText(uint64(h.Bytes)), stays(keep.Completed), stays(keep.Failed),
			stays(keep.Canceled), stays(keep.Terminated), describeLimits(h.Settings.Limits), archive)
	}
	return w.Flush()
}

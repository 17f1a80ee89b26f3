package instances

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/bulkview"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/reason"
)

// listJSON is a list for programs.
type listJSON struct {
	Instances []InstanceJSON `json:"instances"`
	Cursor    string         `json:"cursor"`
	// Incomplete is set after an upgrade, until all orchestrations are in the lists.
	Incomplete bool `json:"incomplete,omitempty"`
	// Refusal and Consequences are set for a dry run; see [api.JobPreview].
	Refusal      string   `json:"refusal,omitempty"`
	Consequences []string `json:"consequences,omitempty"`
	// Sagas is set for the dry run of a rewind.
	Sagas *api.RewindSummary `json:"sagas,omitempty"`
}

// watchPause is how often list --watch asks.
const watchPause = time.Second

// ListCommand returns "reprise list".
func ListCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var f filterFlags
	var limit int
	var cursor string
	var payloads, showTags, watch bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List orchestrations, newest first",
		Long: `List the orchestrations that fit all filters, newest first. The list has everything that
was acknowledged before the command.

With --waits-for activity:NAME, the list also has what waits for a limit of that activity. "capacity"
means that an orchestration cannot go on because an entity or a partition to which it sends is full.

If there are more, --cursor shows the next ones; keep the filters the same.`,
		Example: `  reprise list --status failed --completed-after 1d    what failed since yesterday
  reprise list --waits-for event:approved              which orders wait for approval
  reprise list --where 'total>=100' --show-tags        the large orders`,
		Args: cli.NoArguments,
	}
	t.Flags(cmd)
	f.flags(cmd)
	cmd.Flags().IntVar(&limit, "limit", 50, "show at most `N`")
	cmd.Flags().StringVar(&cursor, "cursor", "", "continue behind an earlier list; it printed this `cursor`")
	cmd.Flags().BoolVar(&payloads, "payloads", false, "show inputs, outputs and custom statuses, too (with -o json)")
	cmd.Flags().BoolVar(&showTags, "show-tags", false, "add a column with the tags; -o json always has them")
	cmd.Flags().BoolVar(&watch, "watch", false, "print the list again whenever it changes, until Ctrl-C")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		if limit <= 0 {
			return cli.Usage("--limit %d: want a positive number", limit)
		}
		read := func(out io.Writer) error {
			filter, err := f.filter(time.Now())
			if err != nil {
				return err
			}
			options := []client.ListOption{client.WithCursor(cursor)}
			if payloads {
				options = append(options, client.WithPayloads())
			}
			page, err := readPage(ctx, c, filter, limit, options)
			if err != nil {
				return err
			}
			if page.Incomplete {
				p.Note("%v", client.ErrIncomplete)
			}
			if t.Output == "json" {
				return printListJSON(out, page, watch)
			}
			if len(page.Instances) == 0 && cursor == "" && !watch {
				p.Note("%s", bulkview.NothingFits(ctx, c, filter))
			}
			if err := printList(out, page.Instances, filter, showTags); err != nil {
				return err
			}
			if page.Cursor != "" && !watch {
				p.Note("there are more; continue with --cursor %s", page.Cursor)
			}
			return nil
		}
		if watch {
			return repeatWhenChanged(ctx, p.Stdout, watchPause, read)
		}
		return read(p.Stdout)
	})
	return cmd
}

// readPage reads up to limit instances, perhaps from several pages.
func readPage(ctx context.Context, c *client.Client, f client.Filter, limit int, options []client.ListOption) (all client.Page, err error) {
	for {
		page, err := c.ListPage(ctx, f, append(options, client.WithPageSize(limit-len(all.Instances)))...)
		if err != nil {
			return all, err
		}
		all.Instances, all.Cursor = append(all.Instances, page.Instances...), page.Cursor
		all.Incomplete = all.Incomplete || page.Incomplete
		if all.Cursor == "" || len(all.Instances) >= limit {
			return all, nil
		}
		options = append(options, client.WithCursor(all.Cursor))
	}
}

// repeatWhenChanged prints what read writes, and again each time when that is something else.
func repeatWhenChanged(ctx context.Context, out io.Writer, pause time.Duration, read func(io.Writer) error) error {
	var last []byte
	for {
		var now bytes.Buffer
		if err := read(&now); err != nil {
			return err
		}
		if !bytes.Equal(now.Bytes(), last) {
			if _, err := out.Write(now.Bytes()); err != nil {
				return err
			}
			last = now.Bytes()
		}
		if !chans.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}

func printListJSON(out io.Writer, page client.Page, line bool) error {
	return cli.WriteJSON(out, listJSONOf(page), !line)
}

func listJSONOf(page client.Page) listJSON {
	list := listJSON{Instances: []InstanceJSON{}, Cursor: page.Cursor, Incomplete: page.Incomplete}
	for _, in := range page.Instances {
		list.Instances = append(list.Instances, statusJSON(in))
	}
	return list
}

func printList(out io.Writer, all []client.Instance, f client.Filter, showTags bool) error {
	wait, _ := history.ParseWait(f.WaitsFor)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	cli.Printf(w, "ID\tNAME\tSTATUS\tCREATED\tCHANGED\t")
	if showTags {
		cli.Printf(w, "TAGS\t")
	}
	cli.Printf(w, "WHY\n")
	for _, in := range all {
		cli.Printf(w, "%s\t%s\t%v\t%s\t%s\t", in.ID, in.Name, in.Status, cli.ShownTime(in.Created), cli.ShownTime(in.Updated))
		if showTags {
			cli.Printf(w, "%s\t", tagsText(in.Tags))
		}
		if wait.Kind == history.WaitsForCheck { // show why it was selected
			in = client.Instance{ToCheck: in.ToCheck}
		}
		cli.Printf(w, "%s\n", briefCause(in))
	}
	return w.Flush()
}

func tagsText(tags map[string]string) string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		all = append(all, key+"="+tags[key])
	}
	return cmp.Or(strings.Join(all, ", "), "-")
}

// briefCause says in a few words why an instance has its status: its failure, or the first thing that it waits
// for. "reprise status" shows all.
func briefCause(in client.Instance) string {
	switch {
	case in.Failure != nil:
		return cli.Shown([]byte(history.JoinLines(in.Failure.Text())))
	case len(in.Causes) > 0 && reason.Code(in.Causes[0].Code) == reason.UnknownName: // it offers a similar name
		return cli.Shown([]byte(in.Causes[0].Reason))
	case len(in.Waiting) > 0:
		waits, _ := waitsOf(in)
		text := cli.Shown([]byte("waits for " + waits[0]))
		if more := len(waits) - 1; more > 0 {
			text += fmt.Sprintf(", and %d more", more)
		}
		return text
	case len(in.ToCheck) > 0:
		return cli.Shown([]byte("to check: " + history.DescribeSteps(in.ToCheck)))
	}
	return "-"
}

// CountCommand returns "reprise count".
func CountCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var f filterFlags
	var by string
	cmd := &cobra.Command{
		Use:   "count",
		Short: "Count orchestrations",
		Long: `Count the orchestrations that fit all filters. Counts by status and name take no time. Other
filters make the cluster look at each orchestration, or at those with the --tag or the --parent.

With --by cause, the groups are what orchestrations wait for. One that waits for two things
counts in both groups, and one that has ended in none.

With --by failure, the groups are the failures of failed orchestrations. "#" stands for numbers
and IDs, and "<name>" for names. Use the text of a group as --failure to list or to change its
orchestrations.

With --by tag:KEY, the groups are the values of a tag, and one more for those without it. Children
inherit the tags of their parent; --top-level leaves them out.`,
		Example: `  reprise count --status failed --completed-after 1d
  reprise count --by failure
  reprise count --by tag:customer --status pending`,
		Args: cli.NoArguments,
	}
	t.Flags(cmd)
	f.flags(cmd)
	cmd.Flags().StringVar(&by, "by", "", "count in groups, by `status|name|cause|failure|tag:KEY`")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		group := client.GroupBy(by)
		if err := group.Validate(); err != nil {
			return cli.Usage("--by: %w", err)
		}
		filter, err := f.filter(time.Now())
		if err != nil {
			return err
		}
		counts, err := c.CountBy(ctx, filter, group)
		if errors.Is(err, client.ErrIncomplete) {
			p.Note("%v", err)
		} else if err != nil {
			return err
		}
		if t.Output == "table" && (len(counts) == 0 || by == "" && counts[""] == 0) {
			p.Note("%s", bulkview.NothingFits(ctx, c, filter))
		}
		if by == "" {
			counts = map[string]int64{"total": counts[""]}
		}
		return p.PrintCounts(t.Output, counts)
	})
	return cmd
}

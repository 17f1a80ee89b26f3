package instances

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// TailCommand returns "reprise tail".
func TailCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var after string
	var final, noWait bool
	cmd := &cobra.Command{
		Use:   "tail ID [STREAM]",
		Short: "Print a stream of an instance until the instance ends",
		Long: `Print a stream from its beginning, and follow it until the instance ends. You can leave
STREAM out if the instance has only one. The exit codes are those of "reprise wait".

Strings are joined to one text, and each other item is a line of JSON. If an attempt fails,
its items are retracted, and a note on standard error says so. A pipe or a file cannot take
text back, so it gets only final items, unless you set --final=false.

Control characters are escaped. A pipe or a file keeps CRLF and the marks for
right-to-left text, and --raw keeps everything.

With -o json, each item and each retraction is a line with its cursor.`,
		Example: `  reprise tail run-7
  reprise tail run-7 tokens > answer.txt
  reprise tail run-7 tokens -o json --no-wait`,
		Args: idAndStream,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&after, "after", "", "begin behind the item with this `cursor`; set --final as in the read that gave it")
	cmd.Flags().BoolVar(&final, "final", false, "hold each item back until it cannot be retracted; the default for text in a pipe or a file")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "end at the present end of the stream")
	cmd.Flags().BoolVar(&p.RawText, "raw", false, "escape nothing in the text, not even what steers a terminal")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if p.RawText && t.Output == "json" {
			return cli.Usage("--raw is for text; -o json has the exact values already")
		}
		if err := t.NeedPayloads("tail"); err != nil {
			return err
		}
		id := history.InstanceID(args[0])
		name, err := chooseStream(ctx, p, c, id, strings.Join(args[1:], ""), !noWait)
		if err != nil {
			return err
		}
		if t.Output != "json" && !cli.ShowsOnTerminal(p.Stdout) && !cmd.Flags().Changed("final") && !final {
			if final = true; cli.ShowsOnTerminal(p.Stderr) {
				p.Note("the output is no terminal, so items appear when they are final; --final=false shows them at once")
			}
		}
		opts := []client.ReadOption{client.After(client.Cursor(after))}
		if final {
			opts = append(opts, client.FinalOnly())
		}
		switch asJSON, resumed := t.Output == "json", after != ""; {
		case name == "" && noWait:
			return nil
		case name == "":
			return outcomeWithoutStream(ctx, c, id)
		case noWait:
			return printStream(p, c.ReadStream(ctx, id, name, append(opts, client.NoWait())...), asJSON, resumed)
		default:
			return printStream(p, itemsAndOutcome(ctx, c, id, name, opts), asJSON, resumed)
		}
	})
	return cmd
}

func idAndStream(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || len(args) > 2 {
		return fmt.Errorf("want an instance ID and at most one stream, got %d arguments", len(args))
	}
	if err := cli.OneID(cmd, args[:1]); err != nil || len(args) == 1 {
		return err
	}
	return history.ValidateStreamName(args[1])
}

// chooseStream returns the stream to print: the named one, or the only one. It is empty if there is none to wait for.
func chooseStream(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID, named string, wait bool) (string, error) {
	for ended, told := false, false; ; told = true {
		all, err := c.Streams(ctx, id)
		if err != nil {
			return "", err
		}
		var names []string
		for _, s := range all {
			names = append(names, s.Name)
		}
		switch {
		case named != "" && len(names) == 0:
			p.Note("nothing is in the stream %q of %q so far", named, id)
		case named != "" && !slices.Contains(names, named):
			p.Note("nothing is in the stream %q of %q so far; it has these: %s", named, id, strings.Join(names, ", "))
		case named != "":
		case len(names) == 1:
			named = names[0]
		case len(names) > 1:
			return "", cli.Usage("%q has several streams; name one of these: %s", id, strings.Join(names, ", "))
		case ended || !wait:
			p.Note("%q has no streams", id)
			return "", nil
		}
		if named != "" {
			return named, nil
		}
		if ended, err = endedOrPause(ctx, c, id, firstStreamEvery); err != nil {
			return "", err
		}
		if !ended && !told {
			p.Note("%q has no streams yet; waiting for the first one", id)
		}
	}
}

// firstStreamEvery is how often "tail" asks whether an instance has a stream.
const firstStreamEvery = 250 * time.Millisecond

// endedOrPause reports whether an instance has ended. If not, it pauses.
func endedOrPause(ctx context.Context, c *client.Client, id history.InstanceID, pause time.Duration) (bool, error) {
	if in, err := c.Status(ctx, id); err != nil || in.Status.Ended() {
		return err == nil, err
	}
	if !chans.Sleep(ctx, pause) {
		return false, context.Cause(ctx)
	}
	return false, nil
}

// itemsAndOutcome yields the items of a stream, and then an error unless the instance has completed. So a script does
// not take a part of a text for the whole. A rewind may come between a read and the status, so a read comes last.
func itemsAndOutcome(ctx context.Context, c *client.Client, id history.InstanceID, name string, opts []client.ReadOption) iter.Seq2[client.Item[history.Payload], error] {
	return func(yield func(client.Item[history.Payload], error) bool) {
		var resume []client.ReadOption
		read := func(more ...client.ReadOption) bool {
			for it, err := range c.ReadStream(ctx, id, name, slices.Concat(opts, resume, more)...) {
				if !yield(it, err) || err != nil {
					return false
				}
				resume = []client.ReadOption{client.After(it.Cursor)}
			}
			return true
		}
		for read() {
			in, err := c.Status(ctx, id)
			switch {
			case errors.Is(err, client.ErrNotFound):
				err = fmt.Errorf("the stream is complete, but the outcome is gone: %w", err)
			case err != nil:
			case !in.Status.Ended():
				continue
			case read(client.NoWait()):
				err = c.Outcome(in)
			}
			if err != nil {
				yield(client.Item[history.Payload]{}, err)
			}
			return
		}
	}
}

// outcomeWithoutStream returns an error unless an instance that has ended without a stream has completed.
func outcomeWithoutStream(ctx context.Context, c *client.Client, id history.InstanceID) error {
	in, err := c.Status(ctx, id)
	if err != nil {
		return err
	}
	if !in.Status.Ended() {
		return fmt.Errorf("%q had ended, but runs again; repeat the command", id)
	}
	return c.Outcome(in)
}

// streamsOf returns the streams of an instance.
func streamsOf(ctx context.Context, c *client.Client, id history.InstanceID) ([]eventjson.Stream, error) {
	all, err := c.Streams(ctx, id)
	return eventjson.StreamsOf(all), err
}

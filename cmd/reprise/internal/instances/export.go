package instances

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// exportHistory writes a history to a file.
func exportHistory(ctx context.Context, c *client.Client, id history.InstanceID, execution history.ExecutionID, file string) error {
	const example = "testdata/order.json"
	if file == "-" {
		return cli.Usage("an export cannot go to standard output; name a file, such as %s", example)
	}
	return writeWhole(file, example, func(to io.Writer) error {
		err := historyfile.Write(to, historyfile.Origin{TaskHub: c.TaskHubName(), Instance: id}, c.History(ctx, id, execution))
		if errors.Is(err, historyfile.ErrEmpty) {
			err = fmt.Errorf("export %q: %w: %w; \"reprise why\" says what it waits for", id, client.ErrRefused, err)
		}
		return err
	})
}

// writeWhole writes a file completely or not at all. Only its owner can read the file, because it has payloads.
func writeWhole(file, example string, write func(io.Writer) error) error {
	if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
		return cli.Usage("%s is not a plain file; name one, such as %s", file, example)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return cli.Usage("%w", err)
	}
	part, err := os.CreateTemp(filepath.Dir(file), ".export-*")
	if err != nil {
		return cli.Usage("%w", err)
	}
	if err = write(part); err == nil {
		err = part.Sync()
	}
	if err = errors.Join(err, part.Close()); err == nil {
		err = os.Rename(part.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part.Name()))
	}
	return nil
}

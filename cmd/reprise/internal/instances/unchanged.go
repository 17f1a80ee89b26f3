package instances

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// steer changes an instance. An instance that has ended stays as it is, which is no error, because scripts
// repeat such commands. But a person must not believe that the command has stopped something.
func steer(ctx context.Context, p *cli.Program, c *client.Client, id history.InstanceID, change func() error) error {
	before, unknown := c.Status(ctx, id)
	if errors.Is(unknown, client.ErrUnavailable) {
		return unknown // the change would only wait for as long again
	}
	if err := change(); err != nil {
		return err
	}
	if unknown == nil && before.Status.Ended() {
		p.Note("%q had ended already: %v; it stays as it is", id, before.Status)
	}
	return nil
}

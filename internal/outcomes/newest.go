package outcomes

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/outbox"
)

func registryOptions() []reprise.RegistryOption { return nil }

func outboxOptions() []outbox.Option { return nil }

func transient(err error) error { return err }

func saysNeverBegan(error) bool { return false }

func removedBy(history.Event) ([]history.Event, error) { return nil, nil }

func rewind(ctx context.Context, c *client.Client, id reprise.InstanceID, _ Feature) error {
	return c.Rewind(ctx, id, "repaired")
}

func fork(ctx context.Context, c *client.Client, id reprise.InstanceID, event int, as reprise.InstanceID, _ Feature) error {
	_, err := c.Fork(ctx, id, event, as)
	return err
}

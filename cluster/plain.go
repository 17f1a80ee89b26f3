package cluster

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/partition/leader"
)

// PlainRefusal returns the error for that refusal. It is a [leader.ErrInvalid].
func PlainRefusal(hub history.TaskHub) error {
	return fmt.Errorf("%w: the payload is not encrypted, but all code of task hub %q encrypts; send it with the key (client.WithCodec, or --payload-key), "+
		"or let the task hub store plain payloads, as for webhooks: %s", leader.ErrInvalid, hub, shell.Command("reprise hub set", []string{string(hub)}, "--accept-plain"))
}

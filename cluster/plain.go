package cluster

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/partition/leader"
)

// acceptPlainLevel is the format level from which all nodes keep [history.HubSettings].AcceptPlain.
const acceptPlainLevel = 8

// RefusesPlain reports whether a task hub refuses a payload that is not encrypted, from a caller without a key. It does
// if all its code encrypts. Workers in other languages cannot.
func (n *Node) RefusesPlain(hub history.TaskHub) bool {
	return n.calls.Encrypts(hub) && !n.layouts.Hub(hub).AcceptPlain &&
		n.layouts.FormatLevel() >= acceptPlainLevel && // until then, operators have time to accept them
		!n.directory.AnyOfOtherSDKs(hub) && !n.goIndex.HubsWithSDKs()[hub]
}

// checkAllKeepAcceptPlain returns an error if a node would drop that setting. It does not wait for the format level: that
// rises by itself, and webhooks would be refused until somebody notices. The previous release ignores the setting.
func (n *Node) checkAllKeepAcceptPlain(ctx context.Context) error {
	if n.layouts.FormatLevel() >= acceptPlainLevel {
		return nil
	}
	d, err := n.Describe(ctx)
	if err == nil && (max(d.FormatLevel, d.NextFormatLevel) < acceptPlainLevel || len(d.UpgradeWaitsFor) > 0) {
		return fmt.Errorf("%w: the setting accept-plain needs all nodes to be up with release 0.7; until then, each task hub accepts plain payloads", ErrNeedsUpgrade)
	}
	return err
}

// PlainRefusal returns the error for that refusal. It is a [leader.ErrInvalid].
func PlainRefusal(hub history.TaskHub) error {
	return fmt.Errorf("%w: the payload is not encrypted, but all code of task hub %q encrypts; send it with the key (client.WithCodec, or --payload-key), "+
		"or let the task hub store plain payloads, as for webhooks: %s", leader.ErrInvalid, hub, shell.Command("reprise hub set", []string{string(hub)}, "--accept-plain"))
}

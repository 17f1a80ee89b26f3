package console

import (
	"cmp"
	"context"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/certs"
)

// loadRevoked has a page of its own: it needs a leader, and the role read for all task hubs. The page of the
// cluster must work without both.
func loadRevoked(ctx context.Context, v *visit) (any, error) { return v.client.Revocations(ctx) }

// planRemove removes a node, and may revoke its certificates. The latter also works for a node that was removed earlier.
func planRemove(ctx context.Context, v *visit) (*plan, error) {
	name, revoke, force := strings.TrimSpace(v.Get("node")), v.Get("keep") != "yes", v.Get("force") == "yes"
	p := &plan{Verb: "Remove", Subject: "node " + name, Back: v.To("cluster"), Danger: true, needs: api.RemoveNode.Need}
	if p.Asks = name == ""; p.Asks {
		p.Verb, p.Subject, p.Danger, p.Fields = "Revoke", "a node that was removed", false, []field{{"node", "Name of the node", "n2"}}
		return p, nil
	}
	cluster, err := v.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(cluster.Nodes, func(n client.Node) bool { return n.Name == name })
	if i >= 0 {
		p.Seen = string(cluster.Nodes[i].State)
		p.Consequences = []string{"The node leaves the cluster for good. The other nodes take over its replicas."}
	}
	runs := i >= 0 && p.Seen != "dead"
	switch {
	case i < 0 && !revoke:
		p.Refusal = "The cluster has no such node."
	case runs && !force:
		p.Refusal = "The node still runs. Stop it first, if that is safe."
		p.Choices = []link{{"Remove it while it runs", v.With("force", "yes")}}
	case runs:
		p.Consequences = append(p.Consequences, "It still runs, and ends by itself when other nodes have its replicas.")
	}
	if !revoke {
		p.Variant = &link{"Revoke its certificates, too", v.With("keep", "")}
		p.Consequences = append(p.Consequences, "If it has a certificate, that stays valid, and may do everything. The node can join again with an empty data directory.")
		p.do = func() (string, error) { return p.Back, v.client.RemoveNode(ctx, name, force) }
		return p, nil
	}
	next := v.To("revoked")
	if p.Verb = "Revoke"; i >= 0 {
		next, p.Verb, p.Variant = p.Back, "Remove", &link{"Keep its certificates valid", v.With("keep", "yes")}
	}
	p.Consequences = append(p.Consequences, "If the cluster uses TLS, all nodes refuse every certificate of this name.", "Its host may still have the gossip key, so rotate that.")
	if runs {
		p.Consequences = append(p.Consequences, "Its certificates stay valid until it has handed everything over. If this page stops waiting before that, confirm again.")
	}
	if name == cluster.Self {
		p.Consequences = append(p.Consequences, "A node cannot revoke itself. If it serves this console, use that of another node.")
	}
	p.do = func() (string, error) { return next, p.noteUntold(v.client.RevokeNode(ctx, name, force)) }
	return p, nil
}

// planRevoke revokes a certificate, or undoes that.
func planRevoke(ctx context.Context, v *visit, undo bool) *plan {
	p := &plan{Verb: "Revoke", Subject: "a certificate", Back: v.To("revoked"), Posts: true, needs: api.RevokeCertificate.Need}
	if undo {
		p.Verb = "Accept"
	}
	text := v.Get("certificate")
	v.query.Del("certificate") // a private key may have been pasted with it, which no page may repeat
	target, err := certs.ParseTarget(text)
	if p.Asks = err != nil; p.Asks {
		if p.Fields = []field{{"certificate", "The certificate in PEM form, or the hash of its key", "-----BEGIN CERTIFICATE-----"}}; text != "" {
			p.Problem = sentence(err.Error())
		}
		return p
	}
	if leaf, err := certs.ParseLeaf(text); err == nil && !target.From.IsZero() {
		text = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}))
	} else {
		text = target.Key
	}
	v.query.Set("certificate", text)
	p.Seen, p.Subject = target.Key, "the certificate of "+cmp.Or(target.Subject, "the key "+target.Key)
	change := v.client.RevokeCertificate
	p.Consequences = []string{
		"All nodes close its connections and refuse its calls, even with a token. If it is yours, that locks you out.",
		"That includes every certificate with the same key, so its owner needs a new key.",
	}
	if undo {
		change, p.Consequences = v.client.UndoRevocation, []string{"All nodes accept this certificate, and the others with its key."}
		if p.Danger = target.Node != ""; p.Danger { // the cluster does not know which keys a removed node had
			p.Consequences = append(p.Consequences,
				"If node "+target.Node+" is revoked, they also accept its later certificates, but no earlier ones.",
				"Whoever has this key can act as that node, and so as administrator. Make sure that no removed host has it.")
		}
	}
	p.do = func() (string, error) { return p.Back, p.noteUntold(change(ctx, text)) }
	return p
}

// noteUntold takes the result of a change of the revocations.
func (p *plan) noteUntold(nodes []string, err error) error {
	if err == nil && len(nodes) > 0 {
		p.Done = "It is done, but " + strings.Join(nodes, ", ") + " could not be reached. Such a node learns of this when it meets another one."
	}
	return err
}

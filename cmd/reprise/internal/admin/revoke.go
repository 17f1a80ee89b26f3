package admin

import (
	"context"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/userfile"
)

// revokeResult is what a change of the revocations prints with -o json.
type revokeResult struct {
	Node    string   `json:"node,omitempty"`
	Key     string   `json:"key,omitempty"`
	Revoked bool     `json:"revoked"`
	Untold  []string `json:"untold,omitempty"`
}

func (r revokeResult) print(p *cli.Program, t *cli.Target, sentence string) error {
	if len(r.Untold) > 0 {
		p.Note("could not reach %s; such a node learns of this when it meets another one", strings.Join(r.Untold, ", "))
	}
	if t.Output == "json" {
		return p.PrintJSON(r)
	}
	cli.Printf(p.Stdout, "%s\n", sentence)
	return nil
}

// revokeNode removes a node. A cluster without TLS has nothing to revoke.
func revokeNode(ctx context.Context, p *cli.Program, c *client.Client, name string, force bool) (revokeResult, error) {
	if force {
		p.Note("if %s still runs and has certificates, this waits until other nodes have its replicas; they stay valid until then", name)
	}
	untold, err := c.RevokeNode(ctx, name, force)
	if err != nil {
		return revokeResult{}, err
	}
	all, err := c.Revocations(ctx)
	revoked := slices.ContainsFunc(all, func(r client.Revocation) bool { return r.Node == name })
	return revokeResult{Node: name, Revoked: revoked, Untold: untold}, err
}

func revokeCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var undo bool
	cmd := &cobra.Command{
		Use:   "revoke FILE",
		Short: "Refuse a certificate on all nodes",
		Long: `Refuse a certificate on all nodes, and close its connections. That includes all other
certificates with the same key. The command refuses a key that a running node uses.

FILE has the certificate in PEM form. Or give the hash of its key, as "reprise cluster
revoked" shows it.

--undo accepts a certificate. For the name of a revoked node, give a new certificate: the
cluster accepts that and later ones, but none that begins earlier.`,
		Example: `  reprise cluster revoke alice.crt
  reprise cluster revoke --undo reprise-cluster/n2/node.crt`,
		Args: cobra.ExactArgs(1),
	}
	t.Flags(cmd)
	cmd.Flags().BoolVar(&undo, "undo", false, "accept the certificate")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		text := args[0]
		if !strings.HasPrefix(strings.ToLower(text), certs.KeyPrefix) {
			file, err := userfile.ReadFileLeniently(text, userfile.MaxSettingsBytes)
			if err != nil {
				return cli.Usage("read the certificate: %w", err)
			}
			text = string(file)
		}
		target, err := certs.ParseTarget(text)
		if err != nil {
			return cli.Usage("%s: %w", args[0], err)
		}
		change, what, state := c.RevokeCertificate, "The key", "revoked"
		if undo {
			change, state = c.UndoRevocation, "not revoked"
		}
		if target.Subject != "" {
			what = "The certificate of " + target.Subject
		}
		untold, err := change(ctx, text)
		if err != nil {
			return err
		}
		if undo && target.Node != "" { // the cluster does not know which keys a removed node had
			defer p.Note(`whoever has this key can act as node %[1]s, and so as administrator; if a removed host has it, run "reprise cluster remove %[1]s" again, and make a certificate with a new key`, target.Node)
		}
		return revokeResult{target.Node, target.Key, !undo, untold}.print(p, &t, what+" is "+state+" from now on.")
	})
	return cmd
}

func revokedCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{Use: "revoked", Short: "List the revoked nodes and certificates", Args: cobra.NoArgs}
	t.Flags(cmd)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		all, err := c.Revocations(ctx)
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(all)
		case len(all) == 0:
			cli.Printf(p.Stdout, "Nothing is revoked.\n")
			return nil
		}
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		cli.Printf(w, "OF\tREVOKED\tCERTIFICATES\n")
		for _, r := range all {
			of, which := "node "+r.Node, "all"
			if r.Node == "" {
				of, which = cli.OrDash(r.Subject), r.Key
			} else if !r.Before.IsZero() {
				which = "those from before " + r.Before.Format(time.RFC3339)
			}
			cli.Printf(w, "%s\t%s\t%s\n", of, r.Time.Format(time.RFC3339), which)
		}
		return w.Flush()
	})
	return cmd
}

//go:build long

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// TestTeams: two teams sign in to five nodes behind HAProxy. While they work, an operator follows the manual to remove
// a node, and to replace all tokens and keys. No call fails, each effect happens once, and no team sees a name of the other.
//
// It does not run in parallel: on a starved machine leaders lose their leases, which may fail an AtMostOnce activity.
func TestTeams(t *testing.T) {
	dose.ProofOnly(t, "builds the program, and starts five nodes and HAProxy")
	if _, err := exec.LookPath("haproxy"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the test needs haproxy: %v", err)
	}
	program(t) // the build must not count against the limit of the first command
	began := time.Now()
	passed := func(step string) {
		t.Helper()
		if t.Failed() {
			t.Fatalf("it failed before this was true: %s", step)
		}
		t.Logf("%v: %s", time.Since(began).Round(100*time.Millisecond), step)
	}
	p := newPlatform(t, "apple", "quince")
	passed("the cluster serves")
	apple, quince := p.newTeam("apple"), p.newTeam("quince")
	ofFirstKey := p.issuer.Token(oidctest.Claims{"groups": "apple"})
	p.issuer.Rotate()
	shortLived := p.issuer.Token(brief(oidctest.Claims{"groups": "apple"}))
	p.allAnswer(http.StatusOK, ofFirstKey, shortLived)
	passed("the teams work, and the provider has a new key")

	leaving := apple.nodeOfWorker()
	p.do("cluster", "drain", leaving.name)
	apple.seesNothingOf(quince, leaving)
	passed("a node is drained")
	p.removeNode(leaving)
	passed("it is removed and revoked")
	p.replaceTokens()
	passed("the static tokens are replaced")
	p.replaceSharedKeys(func() {
		apple.browse(p.nodes[0], "/console/?hub=apple")
		quince.browse(p.nodes[0], "/console/?hub=quince")
	})
	passed("the gossip key and the authority are replaced")
	p.replaceNodeKeys()
	passed("the keys of the nodes are replaced and revoked")

	eventually(t, "the tokens with which the open calls began have expired", func() bool {
		return get(t, p.web[p.nodes[0]]+"/metrics", shortLived) == http.StatusUnauthorized
	})
	p.issuer.Withdraw()
	p.issuer.Rotate() // otherwise nodes take five minutes to notice
	p.allAnswer(http.StatusOK, p.issuer.Token(oidctest.Claims{"groups": "apple"}))
	p.allAnswer(http.StatusUnauthorized, ofFirstKey)
	passed("the provider has withdrawn its first key")

	quince.seesNothingOf(apple, p.nodes[0])
	apple.finish()
	quince.finish()
	effects, repeated, stale, wrong := p.ledger.summary()
	if confirmed := int(p.confirmed.Load()); effects != confirmed || repeated+stale+len(wrong) > 0 {
		t.Errorf("callers know of %d effects; the ledger has %d, with %d repeated, %d stale, and %q", confirmed, effects, repeated, stale, wrong)
	}
	if strings.Contains(p.proxyLog.String(), "no server available") {
		t.Error("the load balancer had no node left")
	}
	passed(fmt.Sprint("all calls have ended, with ", effects, " effects"))
}

// removeNode follows docs/operate/nodes.md. The other nodes must stay ready while they get its replicas.
func (p *platform) removeNode(n *node) {
	t := p.t
	asNode := []string{"list", "--token-file=", "--tls-cert", p.file(n.name, "node.crt"), "--tls-key", p.file(n.name, "node.key")}
	p.do(asNode...)
	p.do("cluster", "safe-to-stop", n.name, "--wait")
	n.stop(t)
	p.nodes = slices.DeleteFunc(p.nodes, func(other *node) bool { return other == n })
	// These replicas are so small that HAProxy would miss their move. A slow machine may cause elections, so other reasons pass.
	stop := repeat(t, 25*time.Millisecond, func() error {
		for _, other := range p.nodes {
			page, err := getPage(t, http.DefaultClient, p.web[other]+"/readyz", "")
			if err != nil || strings.Contains(page.text, "no data yet") || strings.Contains(page.text, "no vote yet") {
				return fmt.Errorf("%s is not ready: %s %v", other.name, page.text, err)
			}
		}
		return nil
	})
	defer stop()
	p.do("cluster", "remove", n.name)
	p.admin.run(t, asNode...).want(t, 5, "", "was revoked")
	p.awaitReplicas()
	must(t, os.RemoveAll(p.file(n.name)))
}

// replaceTokens follows docs/deploy/access-control.md.
func (p *platform) replaceTokens() {
	for hub := range p.hashes {
		p.createToken(hub, hub+".new")
	}
	p.allLog(p.writeAccess, "access rules changed")
	var old []string
	for hub := range p.hashes {
		old = append(old, strings.TrimSpace(p.read(hub+".token")))
		must(p.t, os.Rename(p.file(hub+".new"), p.file(hub+".token")))
		p.hashes[hub] = p.hashes[hub][1:]
	}
	p.allLog(p.writeAccess, "access rules changed")
	p.allAnswer(http.StatusUnauthorized, old...)
}

// replaceSharedKeys follows docs/deploy/certificates.md for the gossip key and the authority. Both take three steps.
func (p *platform) replaceSharedKeys(afterStep func()) {
	key, err := os.ReadFile(gossipKey(p.t))
	must(p.t, err)
	old, next := p.read(p.nodes[0].name, "gossip.key"), string(key)
	for _, step := range []struct{ gossip, authority string }{{old + next, "trust"}, {next + old, "sign"}, {next, "finish"}} {
		p.allLog(func() {
			p.install("gossip.key", step.gossip)
			p.do("init", "--dir", p.dir, "--new-authority", step.authority)
		}, "loaded changed gossip keys", "loaded changed TLS files")
		afterStep()
	}
}

// replaceNodeKeys follows the same page. Its revocations close all connections between nodes.
func (p *platform) replaceNodeKeys() {
	p.allLog(func() { p.do("init", "--dir", p.dir, "--renew", "--new-keys") }, "loaded changed TLS files")
	replaced, err := filepath.Glob(p.file("authority", "replaced", "*.crt"))
	if err != nil || len(replaced) != 2*len(p.nodes) {
		p.t.Fatalf("want a replaced certificate of each authority for each node: %q, %v", replaced, err)
	}
	for _, file := range replaced {
		p.do("cluster", "revoke", file)
	}
	p.awaitReplicas()
}

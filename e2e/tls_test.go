//go:build long

package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// settings returns the environment that makes a program use TLS files.
func settings(files certs.Config) []string {
	return []string{"REPRISE_TLS_CERT=" + files.Cert, "REPRISE_TLS_KEY=" + files.Key, "REPRISE_TLS_CA=" + files.CA}
}

// TestSecuredCluster: three nodes use TLS and a gossip key. Clients and nodes without them
// get no access.
func TestSecuredCluster(t *testing.T) {
	dose.FullOnly(t, "builds the program and starts three nodes")
	t.Parallel()
	ours, others := certtest.New(t), certtest.New(t)
	key, otherKey := gossipKey(t), gossipKey(t)
	nodes := []*node{newNode(t, "n1"), newNode(t, "n2"), newNode(t, "n3")}
	join := []string{"--join", nodes[0].gossip + "," + nodes[1].gossip + "," + nodes[2].gossip, "--samples"}
	for _, n := range nodes {
		n.more = append(join, "--bootstrap-expect", "3", "--gossip-key", key)
		n.env = settings(ours.Node(n.name))
		n.launch(t)
	}
	for _, n := range nodes {
		n.ready(t)
	}
	c := nodes[0].client()
	c.env = append(c.env, settings(ours.Client("client"))...)
	eventually(t, "all nodes vote and lead", func() bool { return ask[description](t, c, "cluster").settled(3) })
	c.run(t, "start", "hello", "--id", "a", "--input", `["Oslo","Rome"]`, "--wait").want(t, 0, `["Hello, Oslo!","Hello, Rome!"]`+"\n")

	t.Run("clients without a right certificate", func(t *testing.T) {
		plain := nodes[0].client()
		plain.run(t, "status", "a", "--timeout", "2s").want(t, 2, "", "uses TLS, but this client does not")
		plain.env = append(plain.env, settings(others.Client("stranger"))...)
		plain.run(t, "status", "a", "--timeout", "2s").want(t, 4, "", "certificate")
		half := others.Client("half") // trusts us, is not trusted
		half.CA = ours.CA()
		command{env: append(nodes[0].client().env, settings(half)...)}.run(t, "status", "a", "--timeout", "2s").want(t, 4, "", "not reachable")
	})
	t.Run("nodes without the key or a right certificate", func(t *testing.T) {
		for name, n := range map[string]*node{
			"other key":         {more: []string{"--gossip-key", otherKey}, env: settings(ours.Node("n4"))},
			"no key":            {env: settings(ours.Node("n4"))},
			"other certificate": {more: []string{"--gossip-key", key}, env: settings(others.Node("n4"))},
		} {
			t.Run(name, func(t *testing.T) {
				stranger := newNode(t, "n4", append(join, n.more...)...)
				stranger.env = n.env
				stranger.launch(t)
				select {
				case line := <-stranger.first:
					t.Fatalf("it serves: %s", line)
				case <-stranger.ended:
				case <-time.After(2 * time.Second): // it tries on
				}
				for _, p := range ask[description](t, c, "cluster").Partitions {
					for _, r := range p.Replicas {
						if r.Node == "n4" {
							t.Fatalf("partition %d has a replica there", p.ID)
						}
					}
				}
			})
		}
	})

	leader := nodes[0]
	for _, p := range ask[description](t, c, "cluster").Partitions {
		for _, n := range nodes {
			if p.ID == 1 && n.name == p.Leader {
				leader = n
			}
		}
	}
	leader.kill(t)
	var alive []string
	for _, n := range nodes {
		if n != leader {
			alive = append(alive, n.api)
		}
	}
	c.run(t, "wait", "a", "--address", strings.Join(alive, ",")).want(t, 0, `["Hello, Oslo!","Hello, Rome!"]`+"\n")
	c.run(t, "start", "hello", "--input", `["Bern"]`, "--wait", "--address", strings.Join(alive, ",")).want(t, 0, `["Hello, Bern!"]`+"\n")
	leader.start(t)
}

// TestOpenAddress: a node may listen on all addresses only with both TLS and a gossip key.
func TestOpenAddress(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	t.Parallel()
	ours, key := certtest.New(t), gossipKey(t)
	n := newNode(t, "n1")
	n.api = strings.Replace(n.api, "127.0.0.1", "0.0.0.0", 1)
	n.refused(t, 2, n.api+" is not loopback", "--insecure")
	n.more = []string{"--gossip-key", key}
	n.refused(t, 2, "is not loopback")
	n.more, n.env = nil, settings(ours.Node("n1"))
	n.refused(t, 2, "is not loopback")
	write(t, key+".bad", "c2hvcnQ=")
	n.more = []string{"--gossip-key", key + ".bad"}
	n.refused(t, 2, "5 bytes", "16, 24 or 32")
	n.env = append(n.env, "REPRISE_TLS_CA="+key)
	n.refused(t, 2, "no certificate")
	n.more, n.env = []string{"--gossip-key", key}, settings(ours.Client("alice"))
	n.refused(t, 2, "the certificate of alice is not one of a node", "reprise://node/n1")
}

// gossipKey creates a key and returns the name of its file.
func gossipKey(t *testing.T) string {
	t.Helper()
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "gossip.key")
	write(t, file, base64.StdEncoding.EncodeToString(key)+"\n")
	return file
}

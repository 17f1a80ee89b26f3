package testcluster

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprise-run/reprise/internal/freeaddr"
)

// Add adds a node like the first one, and does not start it. Its [Spec].Peers are the nodes that have created the
// cluster. No other goroutine may use the cluster meanwhile.
func (c *Cluster) Add() (*Node, error) {
	first := c.Nodes[0]
	n := &Node{spec: first.spec, env: first.env, program: first.program}
	n.spec.Name = fmt.Sprint("n", len(c.Nodes)+1)
	n.spec.Dir = filepath.Join(filepath.Dir(first.Dir()), n.Name())
	err := os.MkdirAll(n.Dir(), 0o755)
	for _, addr := range []*string{&n.spec.APIAddr, &n.spec.PeerAddr, &n.spec.GossipAddr, &n.spec.ControlAddr, &n.spec.HTTPAddr} {
		if err == nil && *addr != "" {
			*addr, err = freeaddr.Loopback()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("add node %s: %w", n.Name(), err)
	}
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

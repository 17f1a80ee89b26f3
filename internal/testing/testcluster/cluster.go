package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprise-run/reprise/internal/freeaddr"
)

// Config configures a [Cluster].
type Config struct {
	// Dir is the directory for the data and logs of the nodes. It must exist.
	Dir string
	// Nodes is the number of processes.
	Nodes int
	// Partitions is the number of partitions for [RunNode]. 0: the default.
	Partitions int
	// Role selects the function that the processes run; see [Main].
	Role string
	// Extra is passed to the role.
	Extra string
	// Program is the file of another test binary, of another release for example. It must have
	// the role. Empty: the nodes run this test binary.
	Program string
	// Env has further environment variables ("NAME=value") for the processes.
	Env []string
	// Console lets [RunNode] serve the console at [Node.ConsoleURL]. The nodes are then those of package
	// embedded, so they also keep an audit log.
	Console bool
}

// Cluster is a set of node processes. It is safe for concurrent use, except that only one
// goroutine at a time may start or stop a node.
type Cluster struct {
	Nodes []*Node
}

// Start starts the processes and returns when their control ports are open. After an error,
// no process is left.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{}
	var peers []Peer
	for i := range cfg.Nodes {
		n := &Node{env: cfg.Env, program: cfg.Program, spec: Spec{Role: cfg.Role, Name: fmt.Sprintf("n%d", i+1), Extra: cfg.Extra, Partitions: cfg.Partitions}}
		n.spec.Dir = filepath.Join(cfg.Dir, n.spec.Name)
		if err := os.MkdirAll(n.spec.Dir, 0o755); err != nil {
			return nil, fmt.Errorf("make the directory of node %s: %w", n.spec.Name, err)
		}
		addrs := []*string{&n.spec.APIAddr, &n.spec.PeerAddr, &n.spec.GossipAddr, &n.spec.ControlAddr}
		if cfg.Console {
			addrs = append(addrs, &n.spec.HTTPAddr)
		}
		for _, addr := range addrs {
			var err error
			if *addr, err = freeaddr.Loopback(); err != nil {
				return nil, err
			}
		}
		c.Nodes = append(c.Nodes, n)
		peers = append(peers, Peer{n.spec.Name, n.spec.PeerAddr, n.spec.GossipAddr})
	}
	for _, n := range c.Nodes {
		n.spec.Peers = peers
		if err := n.launch(); err != nil {
			c.Close()
			return nil, err
		}
	}
	for _, n := range c.Nodes {
		if err := n.serving(ctx); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Close kills all processes. It keeps their directories.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		_ = n.Kill() // gone already
	}
}

// Node returns the node with the name, or nil.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.Nodes {
		if n.Name() == name {
			return n
		}
	}
	return nil
}

// APIAddrs returns the API addresses of the nodes.
func (c *Cluster) APIAddrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.spec.APIAddr)
	}
	return addrs
}

// Died returns the errors of all processes that ended by themselves.
func (c *Cluster) Died() error {
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.died())
	}
	return errors.Join(errs...)
}

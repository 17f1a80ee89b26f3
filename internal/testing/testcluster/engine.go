package testcluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/signal"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/nodeproc"
)

// NodeReport is the report of a process that runs [RunNode].
type NodeReport struct {
	Stats   cluster.Stats
	Cluster api.Cluster
}

// RunNode is a role that runs a complete node with the code that bind binds. SIGTERM stops it.
// tune changes the configuration of the node.
func RunNode(bind func(*reprise.Registry), tune ...func(*cluster.Config)) {
	registry := reprise.NewRegistry()
	bind(registry)
	RunRegistry(registry, tune...)
}

// RunRegistry is like [RunNode], for a registry with options.
func RunRegistry(registry *reprise.Registry, tune ...func(*cluster.Config)) {
	if err := runNode(Self(), registry, tune); err != nil {
		Fatal(err)
	}
}

func runNode(spec Spec, registry *reprise.Registry, tune []func(*cluster.Config)) error {
	ctx, cancel := signal.NotifyContext(context.Background(), embedded.StopSignals()...)
	defer cancel()
	cfg := cluster.Config{
		Name: spec.Name, DataDir: spec.Dir,
		APIAddr: spec.APIAddr, PeerAddr: spec.PeerAddr, GossipAddr: spec.GossipAddr, HTTPAddr: spec.HTTPAddr,
		BootstrapExpect: len(spec.Peers), Partitions: spec.Partitions,
		StopGrace: 5 * time.Second, // tests stop nodes whose activities block for ever
	}
	if len(spec.Peers) > 1 {
		for _, p := range spec.Peers {
			cfg.Join = append(cfg.Join, p.GossipAddr)
		}
	}
	for _, change := range tune {
		change(&cfg)
	}
	ctx, unlimit := nodeproc.LimitMemory(ctx, cfg.Memory)
	defer unlimit()
	if spec.HTTPAddr != "" {
		return runEmbedded(ctx, spec, cfg, registry)
	}
	listener, err := net.Listen("tcp", spec.APIAddr)
	if err != nil {
		return err
	}
	node, err := cluster.Start(ctx, cfg, registry)
	if err != nil {
		return err
	}
	api := server.New(node, server.Config{})
	served := make(chan error, 1)
	go func() { served <- api.Serve(listener) }()
	go serveReports(spec, node)
	select {
	case <-ctx.Done():
	case err := <-served:
		return fmt.Errorf("serve requests: %w", err)
	}
	node.PrepareStop(context.Background())
	patience, cancel := context.WithTimeout(context.Background(), embedded.StopPatience)
	defer cancel()
	api.Stop(patience)
	return node.Stop(patience)
}

// runEmbedded runs a node with a console until ctx is done.
func runEmbedded(ctx context.Context, spec Spec, cfg cluster.Config, registry *reprise.Registry) error {
	node, err := embedded.Start(ctx, cfg, registry)
	if err != nil {
		return err
	}
	go serveReports(spec, node.Node)
	select {
	case <-ctx.Done():
	case <-node.Served(): // Stop returns the reason
	}
	return node.Stop(context.Background())
}

func serveReports(spec Spec, node *cluster.Node) {
	Serve(spec, func(r *http.Request) (any, error) {
		description, err := node.Admin().Describe(r.Context())
		return NodeReport{node.Stats(), description}, err
	}, nil)
}

// Reports returns the reports of all nodes; nil for a node that does not answer within two
// seconds.
func (c *Cluster) Reports(ctx context.Context) []*NodeReport {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	reports := make([]*NodeReport, len(c.Nodes))
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		wg.Go(func() {
			var r NodeReport
			if n.Running() && n.Report(ctx, &r) == nil {
				reports[i] = &r
			}
		})
	}
	wg.Wait()
	return reports
}

// Leaders returns the leader of each partition, without the system group. If two nodes say
// that they lead a partition, the newer epoch counts.
func (c *Cluster) Leaders(ctx context.Context) map[uint32]string {
	leaders, epochs := map[uint32]string{}, map[uint32]uint64{}
	for _, r := range c.Reports(ctx) {
		if r == nil {
			continue
		}
		for _, p := range r.Cluster.Partitions {
			if p.ID != 0 && p.Leader != "" && p.Epoch >= epochs[p.ID] {
				leaders[p.ID], epochs[p.ID] = p.Leader, p.Epoch
			}
		}
	}
	return leaders
}

// Busiest returns the running node that leads the most partitions, and these partitions. If
// several nodes lead the same number, it is the one that has run for longest. It returns
// nil if no leader is known.
func (c *Cluster) Busiest(ctx context.Context) (*Node, []uint32) {
	leads := map[string][]uint32{}
	for p, name := range c.Leaders(ctx) {
		leads[name] = append(leads[name], p)
	}
	var busiest *Node
	for _, n := range c.Nodes {
		if !n.Running() || len(leads[n.Name()]) == 0 {
			continue
		}
		more := busiest == nil
		if !more {
			mine, best := len(leads[n.Name()]), len(leads[busiest.Name()])
			more = mine > best || mine == best && n.began().Before(busiest.began())
		}
		if more {
			busiest = n
		}
	}
	if busiest == nil {
		return nil, nil
	}
	return busiest, leads[busiest.Name()]
}

// Ready waits until every running node knows a running leader for each partition.
func (c *Cluster) Ready(ctx context.Context) error {
	return c.await(ctx, "every partition is led", func() bool {
		for i, r := range c.Reports(ctx) {
			if r == nil {
				if c.Nodes[i].Running() {
					return false
				}
				continue
			}
			if len(r.Cluster.Partitions) == 0 {
				return false
			}
			for _, p := range r.Cluster.Partitions {
				if leader := c.Node(p.Leader); leader == nil || !leader.Running() {
					return false
				}
			}
		}
		return true
	})
}

// Balanced waits until the cluster is ready, each partition has its voters and its preferred leader, and all
// nodes with voters lead about the same number of partitions. After that, only a fault moves a leader.
func (c *Cluster) Balanced(ctx context.Context) error {
	if err := c.Ready(ctx); err != nil {
		return err
	}
	return c.await(ctx, "the leaders have settled", func() bool {
		for _, r := range c.Reports(ctx) {
			if r == nil || !settled(r.Cluster, len(c.Nodes)) {
				return false
			}
		}
		return true
	})
}

func settled(d api.Cluster, nodes int) bool {
	if nodes == 2 {
		nodes = 1 // one votes and leads, and the other one follows
	}
	leads := map[string]int{}
	for _, p := range d.Partitions {
		voters := 0
		for _, replica := range p.Replicas {
			if replica.Voter {
				voters++
			}
		}
		// Elections may spread the leaders evenly by chance. They still move to the preferred nodes seconds later.
		if voters < min(nodes, 3) || p.Leader != p.Preferred {
			return false
		}
		if p.ID != 0 {
			leads[p.Leader]++
		}
	}
	if len(leads) < nodes {
		return false
	}
	least, most := len(d.Partitions), 0
	for _, n := range leads {
		least, most = min(least, n), max(most, n)
	}
	return most-least <= 1
}

// await polls the nodes until done returns true, or a node has ended by itself.
func (c *Cluster) await(ctx context.Context, what string, done func() bool) error {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for !done() {
		if err := c.Died(); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w; leaders are %v", what, ctx.Err(), c.Leaders(context.Background()))
		case <-ticker.C:
		}
	}
	return nil
}

package gossip

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"github.com/hashicorp/memberlist"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// meta is what memberlist carries of a [Member], besides its name and gossip address.
type meta struct {
	Version  uint8
	PeerAddr string
	APIAddr  string
	// GossipName is set if the node advertises a name for gossip; see gossipName.
	GossipName string `msgpack:",omitempty"`

	Process   uint64 `msgpack:"Incarnation"`
	Cluster   string
	Layout    uint64
	Functions uint64
	Leaving   bool
	DiskLow   bool
	DiskFull  bool
	Expect    int `msgpack:",omitempty"`
	// FormatLevel is 0 if release 0.0 sent it, whose level is 1. A node must know that to refuse it.
	FormatLevel int    `msgpack:",omitempty"`
	Zone        string `msgpack:",omitempty"`
}

const metaVersion = 1

// NodeMeta implements [memberlist.Delegate].
func (g *Gossip) NodeMeta(limit int) []byte {
	g.mu.Lock()
	m := g.self
	g.mu.Unlock()
	b, err := encodeMember(m)
	if err != nil || len(b) > limit {
		g.log.Error("what this node says of itself is too long for gossip", "bytes", len(b), "limit", limit, "error", err)
		return nil
	}
	return b
}

func encodeMember(m Member) ([]byte, error) {
	return msgpack.Marshal(&meta{
		Version: metaVersion, PeerAddr: m.PeerAddr, APIAddr: m.APIAddr, GossipName: gossipName(m), Process: m.Process,
		Cluster: m.Cluster, Layout: m.Layout, Functions: m.Functions, Leaving: m.Leaving, Expect: m.Expect,
		DiskLow: m.DiskLow, DiskFull: m.DiskFull, FormatLevel: m.FormatLevel, Zone: m.Zone,
	})
}

func decodeMember(node *memberlist.Node) (Member, bool) {
	var x meta
	if len(node.Meta) > maxMetaBytes || msgpack.Unmarshal(node.Meta, &x) != nil || x.Version != metaVersion {
		return Member{}, false
	}
	ip := node.Addr.String()
	return Member{
		Name: peer.NodeID(node.Name), PeerAddr: Reachable(x.PeerAddr, ip), APIAddr: Reachable(x.APIAddr, ip),
		GossipAddr: net.JoinHostPort(x.gossipHost(ip), strconv.Itoa(int(node.Port))), Process: x.Process,
		Cluster: x.Cluster, Layout: x.Layout, Functions: x.Functions, Leaving: x.Leaving, Expect: x.Expect,
		DiskLow: x.DiskLow, DiskFull: x.DiskFull, FormatLevel: max(x.FormatLevel, 1), Zone: x.Zone,
	}, true
}

// Reachable returns an address at which other nodes find a listener. If it listens at all
// addresses, ip takes the place of the unspecified one.
func Reachable(addr, ip string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if any := net.ParseIP(host); host == "" || any != nil && any.IsUnspecified() {
		return net.JoinHostPort(ip, port)
	}
	return addr
}

// foreign reports whether a node belongs to another cluster than this one.
func (g *Gossip) foreign(node *memberlist.Node) bool {
	m, ok := decodeMember(node)
	g.mu.Lock()
	defer g.mu.Unlock()
	return ok && m.Cluster != "" && g.self.Cluster != "" && m.Cluster != g.self.Cluster
}

func (g *Gossip) banned(name string) bool {
	return g.cfg.Banned != nil && name != g.cfg.Name && g.cfg.Banned(name)
}

// NotifyMerge implements [memberlist.MergeDelegate]. It keeps clusters apart.
func (g *Gossip) NotifyMerge(nodes []*memberlist.Node) error {
	for _, node := range nodes {
		if g.foreign(node) {
			return fmt.Errorf("node %s %w", node.Name, layout.ErrOtherCluster)
		}
	}
	return nil
}

// NotifyAlive implements [memberlist.AliveDelegate].
func (g *Gossip) NotifyAlive(node *memberlist.Node) error {
	if g.banned(node.Name) {
		return fmt.Errorf("node %s is revoked", node.Name)
	}
	if g.foreign(node) {
		return fmt.Errorf("node %s %w", node.Name, layout.ErrOtherCluster)
	}
	return nil
}

// NotifyConflict implements [memberlist.ConflictDelegate].
func (g *Gossip) NotifyConflict(existing, other *memberlist.Node) {
	g.log.Error("two nodes have the same name", "name", existing.Name, "first", existing.Address(), "second", other.Address())
}

// NotifyJoin implements [memberlist.EventDelegate].
func (g *Gossip) NotifyJoin(node *memberlist.Node) { g.note(node) }

// note remembers what a member says of itself. memberlist locks its nodes while it calls
// events.
func (g *Gossip) note(node *memberlist.Node) {
	m, ok := decodeMember(node)
	g.mu.Lock()
	if ok {
		g.alive[node.Name] = m
	} else {
		delete(g.alive, node.Name)
	}
	g.mu.Unlock()
	g.changed()
}

// NotifyLeave implements [memberlist.EventDelegate].
func (g *Gossip) NotifyLeave(node *memberlist.Node) {
	g.mu.Lock()
	delete(g.alive, node.Name)
	g.mu.Unlock()
	g.changed()
}

// NotifyUpdate implements [memberlist.EventDelegate].
func (g *Gossip) NotifyUpdate(node *memberlist.Node) { g.note(node) }

// NotifyMsg implements [memberlist.Delegate]; nodes send no messages through gossip.
func (g *Gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements [memberlist.Delegate].
func (g *Gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements [memberlist.Delegate].
func (g *Gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements [memberlist.Delegate].
func (g *Gossip) MergeRemoteState([]byte, bool) {}

// logger passes the messages of memberlist on at debug level: the node itself reports what
// matters.
func (g *Gossip) logger() *log.Logger { return log.New(debugLog{g.log}, "", 0) }

type debugLog struct{ log *slog.Logger }

var _ io.Writer = debugLog{}

func (w debugLog) Write(b []byte) (int, error) {
	w.log.Debug("gossip", "message", strings.TrimSpace(string(b)))
	return len(b), nil
}

package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
)

// Expect sets the nodes of the cluster. As long as one of them is missing, this node contacts
// the addresses of the missing ones, and the seeds. Before the first call, it contacts each
// seed at which there is no member. It can be called before Start.
// g may be nil.
func (g *Gossip) Expect(nodes []layout.Node) {
	if g == nil {
		return
	}
	g.mu.Lock()
	g.expected = nodes
	g.mu.Unlock()
}

// firstJoin contacts each address once.
func (g *Gossip) firstJoin(ctx context.Context) error {
	joined := make(chan error, 1)
	g.wg.Go(func() { joined <- g.join() })
	select {
	case err := <-joined:
		return err
	case <-time.After(firstJoinPatience):
		return nil // keepJoined tries again
	case <-ctx.Done():
		return ctx.Err()
	}
}

// keepJoined contacts missing nodes again and again. After a long network partition, nothing
// else would.
func (g *Gossip) keepJoined() {
	for {
		pause := rejoinPause
		if g.alone() {
			pause = joinPause
		}
		if !chans.Sleep(g.ctx, pause) {
			return
		}
		if g.complete() {
			g.retryUnresolved()
		} else {
			_ = g.join() // contact has logged it
		}
	}
}

// alone reports whether this node sees no other.
func (g *Gossip) alone() bool {
	list := g.current()
	return list == nil || list.NumMembers() <= 1
}

// join contacts the addresses at which a missing node may be. It returns an error if a seed
// belongs to another cluster, and no other node is there. An address that was only remembered may
// belong to another cluster by now: that says nothing about this node.
func (g *Gossip) join() error {
	var refused error
	for _, address := range g.missing() {
		err := g.contact(address)
		if errors.Is(err, layout.ErrOtherCluster) && slices.Contains(g.seeds, address) {
			refused = err
		}
		if g.ctx.Err() != nil {
			return nil
		}
	}
	if refused == nil || !g.alone() {
		return nil
	}
	return fmt.Errorf("this node's data and the node to join do not belong together: %w", refused)
}

// complete reports whether all expected nodes are there. Then the seeds do not matter: one may
// be a host name, which is the address of no member.
func (g *Gossip) complete() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.expected) > 0 && len(g.absent()) == 0
}

// absent returns the expected nodes that are not there. Call with mu held.
func (g *Gossip) absent() []layout.Node {
	return slices.DeleteFunc(slices.Clone(g.expected), func(n layout.Node) bool {
		_, alive := g.alive[string(n.Name)]
		return alive || string(n.Name) == g.cfg.Name
	})
}

// missing returns the addresses at which a missing node may be, the seeds first.
func (g *Gossip) missing() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	known, addresses := g.there(), slices.Clone(g.seeds)
	for _, n := range g.absent() {
		addresses = append(addresses, n.GossipAddr)
	}
	var missing []string
	for _, a := range addresses {
		if a != "" && !known[a] {
			known[a] = true
			missing = append(missing, a)
		}
	}
	return missing
}

// contact exchanges the members with the node at an address. Error: ErrOtherCluster.
func (g *Gossip) contact(address string) error {
	err := g.exchange(address)
	why := ""
	if err != nil {
		why = err.Error()
		if strings.Contains(why, layout.ErrOtherCluster.Error()) { // memberlist does not wrap it
			err = fmt.Errorf("%s: %w", address, layout.ErrOtherCluster)
		}
	}
	g.mu.Lock()
	news := g.failures[address] != why
	g.failures[address] = why
	g.mu.Unlock()
	switch {
	case !news:
	case errors.Is(err, layout.ErrOtherCluster):
		g.log.Warn("ignored an address: the node there belongs to another cluster", "address", address)
	case err != nil:
		g.log.Debug("no node answers", "error", err)
	}
	return err
}

// exchange joins the nodes at all IP addresses of an address. It succeeds if one answers.
func (g *Gossip) exchange(address string) error {
	resolved, err := g.resolve(address)
	if err != nil {
		return err
	}
	list := g.current()
	if list == nil {
		return fmt.Errorf("%s: %w", address, errNoAddress)
	}
	var answered, failed, reasons []string
	for _, at := range resolved {
		if _, err := list.Join([]string{at}); err != nil {
			failed, reasons = append(failed, at), append(reasons, reason(address, err))
		} else {
			answered = append(answered, at)
		}
	}
	g.mu.Lock()
	g.silent[address] = silentAmong(answered, failed)
	g.mu.Unlock()
	if len(answered) == 0 {
		return errors.New(strings.Join(slices.Compact(reasons), ", "))
	}
	return nil
}

// silentAmong returns the addresses of a name at which a node may be that has not answered. A name may list each node
// with IPv4 and with IPv6, so it is enough that all addresses of one family have answered.
func silentAmong(answered, failed []string) []string {
	for _, at := range answered {
		if !slices.ContainsFunc(failed, func(other string) bool { return isIPv6(other) == isIPv6(at) }) {
			return nil
		}
	}
	return failed
}

func isIPv6(address string) bool { return strings.Contains(address, "]:") }

// reason returns what memberlist says about one address, in one line with the address.
func reason(address string, err error) string {
	var reasons []string
	for _, line := range strings.Split(err.Error(), "\n") {
		if item, ok := strings.CutPrefix(strings.TrimSpace(line), "* "); ok {
			reasons = append(reasons, item)
		}
	}
	text := strings.Join(reasons, ", ")
	if strings.Contains(text, "invalid msgType") || strings.HasSuffix(text, ": EOF") {
		return address + ": something else than gossip answers there; is it the port for clients or for peers?"
	}
	return text
}

// Unanswered says which seeds have not answered as a node, and why. This node is one, too.
// g may be nil.
func (g *Gossip) Unanswered() []string {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	there := g.there()
	var silent []string
	for _, s := range g.seeds {
		why, contacted := g.failures[s]
		switch {
		case there[s]:
		case !contacted:
			silent = append(silent, s+": not contacted yet")
		case why != "":
			silent = append(silent, why)
		}
	}
	return silent
}

// PartlyAnswered says which seeds are names with several addresses, of which only some have answered. The name of a
// service lists this node, too, so it always answers.
// g may be nil.
func (g *Gossip) PartlyAnswered() (names []string) {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	there := g.there()
	for _, s := range g.seeds {
		if silent := g.silent[s]; len(silent) > 0 && g.failures[s] == "" && !there[s] {
			names = append(names, fmt.Sprintf("%s at %v", s, silent))
		}
	}
	return names
}

// there returns the addresses of all members and of this node. Call with mu held.
func (g *Gossip) there() map[string]bool {
	addresses := map[string]bool{g.self.GossipAddr: true}
	for _, m := range g.alive {
		addresses[m.GossipAddr] = true
	}
	return addresses
}

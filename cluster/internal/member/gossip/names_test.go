package gossip

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"
)

// Names fit the metadata if they are as long as those of pods can be in practice.
func TestNamesInMetadata(t *testing.T) {
	pod := strings.Repeat("r", 30) + "-0." + strings.Repeat("s", 30) + ".production.svc.cluster.local"
	for _, gossipAddr := range []string{pod + ":3", "other.example:3", "10.0.0.1:3"} {
		m := Member{Name: "a", APIAddr: pod + ":1", PeerAddr: pod + ":2", GossipAddr: gossipAddr, Process: 1 << 63, FormatLevel: 5}
		b, err := encodeMember(m)
		if err = errors.Join(err, checkSize(m)); err != nil {
			t.Fatal(err)
		}
		if got, _ := decodeMember(&memberlist.Node{Name: "a", Addr: net.IPv4(10, 0, 0, 1), Port: 3, Meta: b}); got != m {
			t.Errorf("got %+v, want %+v", got, m)
		}
	}
	if err := checkSize(Member{APIAddr: pod + pod + ":1", PeerAddr: pod + pod + ":2", Zone: "west"}); !errors.Is(err, ErrTooLong) || !strings.Contains(err.Error(), "zone west") {
		t.Errorf("too long names: %v", err)
	}
}

// One answer of DNS may lack the address at which the node listens. With the next, the node goes back there.
func TestOwnIPReturnsToTheListener(t *testing.T) {
	bound, other := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fd00::5")
	if got := ownIP([]netip.Addr{other, bound}, other, bound); got != bound {
		t.Errorf("got %v, want %v", got, bound)
	}
	if got := ownIP([]netip.Addr{other, bound}, other, netip.IPv6Unspecified()); got != other {
		t.Errorf("a node that listens everywhere moves to %v", got)
	}
}

func TestWhichAnswersMoveANode(t *testing.T) {
	ips := map[rune]netip.Addr{'p': netip.MustParseAddr("fd00::5"), 'o': netip.MustParseAddr("fd00::6"), '4': netip.MustParseAddr("10.0.0.5")}
	// Each word is an answer. It has the present address, another one, or one of the other family.
	for answers, want := range map[string]bool{"o o o": true, "4o 4o 4o": true, "o o": false, "o o p o o": false, "po po po": false, "4 4 4 4 4 4": false} {
		g, moved := &Gossip{ip: ips['p']}, false
		for answer := range strings.FieldsSeq(answers) {
			var all []netip.Addr
			for _, letter := range answer {
				all = append(all, ips[letter])
			}
			moved = g.shallMove(ownIP(all, g.ip, g.bound.Addr())) || moved
		}
		if moved != want {
			t.Errorf("after the answers %q, it has moved: %v", answers, moved)
		}
	}
}

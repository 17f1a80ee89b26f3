//go:build long

package journeys

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var instancesFlag = flag.Int("instances", 20_000, "instances of TestSize")

// One transfer holds bob's account while its activity fails, and another one waits for bob.
func TestWhy(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	s.outside.breakOnly(charge.Name())
	begin(s, transfer, "transfer-a", "bob", "attempt 4")
	begin(s, transfer, "transfer-b", "bob", "critical section")
	b := browse(t, s.url("instance?id=transfer-b"))
	b.sees("#why .lead", "@account@bob, locked by transfer-a", "card.charge", "attempt 4", "502 Bad Gateway")
	defer b.stays()()

	a := b.another(eval[string](b, "document.querySelector('#why .lead a:last-of-type').href"))
	a.sees("h1", "transfer-a")
	s.outside.breakOnly()
	a.enterOn(kb.Tab, "Retry now…")
	a.sees("#consequences", "card.charge")
	a.timed("from the confirmation until both pages show Completed", func() {
		a.click("#confirm")
		a.sees("#status", "Completed")
		b.sees("#status", "Completed")
	})
	a.sees("#timeline", "3 failed attempts")
	if failed, pauses := a.count("#timeline rect.failed"), a.count("#timeline rect.back-off"); failed != 3 || pauses != 3 {
		t.Errorf("%d failed attempts and %d back-offs are drawn, want 3 of each", failed, pauses)
	}
}

// Many instances, and a history of 100,000 events with a single failure.
func TestSize(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	var starts errgroup.Group
	starts.SetLimit(256)
	for range dose.Hunt(2000, *instancesFlag) {
		starts.Go(func() error {
			_, err := client.Run(t.Context(), s.client, listen, 0)
			return err
		})
	}
	must(t, starts.Wait())
	begin(s, batch, "import", 50_000, "Failed")
	b := browse(t, s.url("cluster"))
	for _, step := range []struct {
		what           string
		do             func()
		selector, text string
	}{
		{"Now", func() { b.press("1") }, "#troubles", "catalog.import"},
		{"the list", func() { b.press("2") }, "#list", "catalog.import"},
		{"the instance with its timeline", func() { b.enterOn("j", "import") }, "#timeline", "1 failed"},
		{"the failure", func() { b.press("f") }, "tr:target", "the price is missing"},
	} {
		b.timed(step.what, func() {
			step.do()
			b.sees(step.selector, step.text)
		})
		t.Logf("it has %d elements", b.count("*"))
		b.looksRight()
	}
	b.sees("#status", "Failed")
	b.sees("#actions", "Rewind")
	b.sees("tr:target", fmt.Sprint(badRow))
}

// All nodes restart with two activities swapped, and later with fitting code.
func TestBadRelease(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	b := browse(t, s.url(""))
	b.sees("h1", "Nothing needs you")
	defer b.stays()()
	s.shipBadRelease()
	b.sees(".trouble .figure", "20")
	b.sees(".trouble", "stock.reserve", "parcel.pack", "shop_test.go:")
	if groups := b.count(".trouble"); groups != 1 {
		t.Errorf("%d groups, want 1", groups)
	}
	s.restartAll("")
	b.sees("h1", "Nothing needs you")
}

// The leader of an instance dies, which also serves one of the pages.
func TestLostLeader(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	must(t, s.Balanced(t.Context()))
	begin(s, listen, "parcel", 20, "approved")
	victim := s.leaderOf("parcel")
	others := slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return n == victim })
	const view = "instance?id=parcel&view=history"
	b := browse(t, others[0].ConsoleURL()+view)
	orphan := b.another(victim.ConsoleURL() + view)
	defer b.stays()()
	defer orphan.stays()()
	b.timed("from an event until the page shows it", func() {
		s.approve("parcel")
		b.sees("#history", "approved")
	})
	orphan.sees("#history", "approved")

	for i := range 19 {
		if s.approve("parcel"); i == 9 {
			must(t, victim.Kill())
		}
	}
	b.sees("#notice", victim.Name()+" is down")
	b.sees("#status", "Completed")
	b.showsEachEventOnce(s, "parcel")
	orphan.sees("#notice", "You see the state of", others[0].Name(), others[1].Name())
	orphan.sees("#history", "approved")
	if link := eval[string](orphan, "document.querySelector('#notice a').href"); link != others[0].ConsoleURL()+view {
		t.Errorf("the link to another node is %s", link)
	}

	nodes := b.another(others[0].ConsoleURL() + "cluster")
	for _, n := range others {
		nodes.sees("#node-"+n.Name(), "Not safe to stop")
	}
	must(t, victim.Start(t.Context()))
	for _, n := range s.Nodes {
		nodes.sees("#node-"+n.Name(), "Safe to stop")
	}
	orphan.sees("#status", "Completed")
	orphan.showsEachEventOnce(s, "parcel")
}

func (s *shop) leaderOf(id history.InstanceID) (leader *testcluster.Node) {
	slot := uint32(history.SlotOf(history.DefaultTaskHub, id))
	eventually(s.t, "the partition has a leader", func() (bool, any) {
		d, err := s.client.Cluster(s.t.Context())
		must(s.t, err)
		i := slices.IndexFunc(d.Partitions, func(p client.Partition) bool {
			return slices.ContainsFunc(p.Slots, func(r client.SlotRange) bool { return r.First <= slot && slot <= r.Last })
		})
		leader = s.Node(d.Partitions[i].Leader)
		return leader != nil, d.Partitions[i]
	})
	return leader
}

func (b *tab) showsEachEventOnce(s *shop, id history.InstanceID) {
	b.t.Helper()
	var want []string
	position := 0
	for e, err := range s.client.History(b.t.Context(), id, "") {
		must(b.t, err)
		if position++; e.Body.Kind() != history.KindOrchestratorStarted {
			want = append(want, fmt.Sprint(position))
		}
	}
	eventually(b.t, fmt.Sprint("the page has the events ", want), func() (bool, any) {
		got := eval[[]string](b, "[...document.querySelectorAll('#history tbody tr')].map(row => row.cells[0].innerText)")
		return slices.Equal(got, want), got
	})
}

// A person without a mouse rewinds an order whose child has failed, in dark mode.
func TestRepair(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	for _, id := range []string{"with-scripts", "without-scripts"} {
		s.outside.breakOnly(label.Name())
		begin(s, fulfil, id, "lamp", "Failed")
		b, down := browse(t, s.url("cluster")), "j"
		if b.prefer("dark"); strings.HasPrefix(id, "without") {
			b.disableScripts()
			down = kb.Tab
		}
		b.open(s.url(""))
		for _, step := range []struct{ key, control, selector, text string }{
			{kb.Tab, "Failed", "#list", id},
			{down, id, "#failure", id + "-parcel"},
			{kb.Tab, "Rewind…", "#plan", label.Name()},
		} {
			b.looksRight()
			b.enterOn(step.key, step.control)
			b.sees(step.selector, step.text)
		}
		b.looksRight()
		stale := b.another(eval[string](b, "location.href"))
		promised := eval[[]string](b, "[...document.querySelectorAll('#plan [data-plan=run][data-kind=activity]')].map(row => row.cells[1].innerText.replace(' in ', ' '))")
		s.outside.breakOnly()
		b.enterOn(kb.Tab, "Rewind")
		b.sees("h1", id)
		in, err := s.client.Wait(t.Context(), history.InstanceID(id))
		must(t, err)
		stale.enterOn(kb.Tab, "Rewind")
		refusals, err := s.client.Refusals(t.Context(), in.ID)
		must(t, err)
		stale.sees("#refusal", "fail", refusals[history.Rewind])
		if ran := s.outside.breakOnly(); !slices.Equal(ran, promised) || in.Status != history.Completed {
			t.Errorf("%s is %v; the dialog listed %q, and %q ran", id, in.Status, promised, ran)
		}
	}
}

// New instances do not move the rows that somebody reads, and an update keeps the focus.
func TestListStandsStill(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	begin(s, listen, "first", 1, "approved")
	b := browse(t, s.url("instances"))
	defer b.stays()()
	b.press("j")
	const top = "document.activeElement.innerText + document.activeElement.getBoundingClientRect().top"
	before := eval[string](b, top)
	begin(s, listen, "second", 1, "approved")
	s.approve("first")
	b.sees("#list", "Completed")
	b.sees("#newer", "1 newer")
	if after := eval[string](b, top); after != before || b.count("#list tbody") != 1 {
		t.Errorf("the focus was at %s, and is at %s", before, after)
	}
}

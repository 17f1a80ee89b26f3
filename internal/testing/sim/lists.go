//go:build long

package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// stock is a task hub that only one client uses. So the client knows exactly what every list and every
// count must return, also while faults happen.
type stock struct {
	hub   history.TaskHub
	items map[history.InstanceID]*stocked
}

// stocked is what the client knows of an ID.
type stocked struct {
	idState
	unsure bool // an operation on it has an unknown outcome; from then on the client leaves it alone
	purged bool // the last operation that changed something was a purge
}

// inUse is how many IDs a client uses at a time. It takes new ones when it has purged old ones, and leaves
// those alone.
const inUse = 12

// takeStock works on the orchestrations of a task hub of its own, and lists and counts them all the time.
func (c *client) takeStock(ctx context.Context) {
	s := &stock{hub: history.TaskHub(fmt.Sprintf("stock-%d", c.number)), items: map[history.InstanceID]*stocked{}}
	c.mu.Lock()
	c.stocks = append(c.stocks, s)
	c.mu.Unlock()
	for pause(ctx, time.Duration(c.rng.IntN(2000))*time.Millisecond) {
		c.change(s)
		if c.rng.IntN(2) == 0 {
			c.list(s, c.randomSelection())
		}
	}
}

// change runs a random operation on an orchestration, and checks the answer.
func (c *client) change(s *stock) {
	var open []history.InstanceID
	for _, id := range slices.Sorted(maps.Keys(s.items)) {
		if item := s.items[id]; !item.unsure && !item.purged {
			open = append(open, id)
		}
	}
	in := asked{execution: c.newExecution()}
	var id history.InstanceID
	if len(open) < inUse {
		id = history.InstanceID(fmt.Sprintf("item-%d-%06d", c.number, len(s.items)))
		s.items[id] = &stocked{}
		in.action = actStart
	} else {
		id = open[c.rng.IntN(len(open))]
		in.action = allActions[c.rng.IntN(len(allActions))]
	}
	item := s.items[id]
	out := c.operate(api.InstanceRef{Hub: s.hub, ID: id}, in)
	if out.unknown {
		item.unsure = true
		return
	}
	next, right := item.do(in)
	switch {
	case out == right:
		item.idState, item.purged = next, in.action == actPurge && right == answered{}
	case !out.nothing:
		c.complain("G2: %s of %s, which is %+v, was answered with %+v", in.action, id, item.idState, out)
	}
}

// selection is a filter, and what it selects of the orchestrations in a stock.
type selection struct {
	history.Filter
	fits func(idState) bool
}

// lastDigit is the value of the tag "digit".
func lastDigit(id history.InstanceID) string { return string(id[len(id)-1:]) }

// fitsTags reports whether the tag of an ID fits.
func (s selection) fitsTags(id history.InstanceID) bool {
	digit := lastDigit(id)
	return (s.Tags == nil || s.Tags["digit"] == digit) && (s.Where == nil || digit == "2" || digit == "3")
}

func (c *client) randomSelection() selection {
	all := func(idState) bool { return true }
	some := []selection{
		{history.Filter{}, all},
		{history.Filter{IDPrefix: "item-"}, all},
		{history.Filter{Status: []history.Status{history.Pending, history.Running}}, func(s idState) bool { return !s.ended && !s.suspended }},
		{history.Filter{Status: []history.Status{history.Terminated}}, func(s idState) bool { return s.ended }},
		{history.Filter{Status: []history.Status{history.Suspended}}, func(s idState) bool { return s.suspended }},
		{history.Filter{WaitsFor: "resume"}, func(s idState) bool { return s.suspended }},
	}
	chosen := some[c.rng.IntN(len(some))]
	if c.rng.IntN(2) == 0 {
		chosen.Name = hold.Name()
	}
	switch c.rng.IntN(4) {
	case 0:
		chosen.Tags = map[string]string{"digit": fmt.Sprint(c.rng.IntN(10))}
	case 1:
		chosen.Where = []history.TagCondition{
			{Key: "digit", Operator: history.TagIn, Values: []string{"1", "2", "3"}}, {Key: "digit", Operator: history.TagAbove, Values: []string{"1"}},
		}
	}
	return chosen
}

// list lists and counts what a selection selects of a stock (G10a).
func (c *client) list(s *stock, which selection) {
	found, complete := c.listAll(cluster.InstancesQuery{Hub: s.hub, Filter: which.Filter, Limit: 1 + c.rng.IntN(8)})
	if found == nil {
		return
	}
	least, most := 0, 0 // how many there must be, and how many there can be
	for id, item := range s.items {
		got, listed := found[id]
		delete(found, id)
		fits := item.execution != "" && which.fits(item.idState) && which.fitsTags(id)
		switch {
		case item.unsure:
			most++
		case fits && !listed && complete:
			c.complain("G10a: the list of %+v in %s lacks %s, which is %+v", which.Filter, s.hub, id, item.idState)
		case !fits && listed:
			c.complain("G10a: the list of %+v in %s has %s as %v, but it is %+v, purged: %v", which.Filter, s.hub, id, got.Status, item.idState, item.purged)
		case listed && stateOf(got) != item.idState:
			c.complain("G10a: a list in %s has %s as %+v, but it is %+v", s.hub, id, stateOf(got), item.idState)
		case fits:
			least++
			most++
		}
	}
	for id := range found {
		c.complain("G10a: the list of %s has %s, which nobody has started", s.hub, id)
	}
	if n, ok := c.countBy(s.hub, which.Filter, history.NotGrouped); ok && complete && (n[""] < int64(least) || n[""] > int64(most)) {
		c.complain("G10a: %d orchestrations in %s fit %+v, but there are %d to %d", n[""], s.hub, which.Filter, least, most)
	}
	if c.hasNewestLevel.Load() && complete {
		c.countByDigit(s, which)
	}
	c.listed.Add(1)
}

// countByDigit counts what a selection selects of a stock by its tag (G10a).
func (c *client) countByDigit(s *stock, which selection) {
	got, ok := c.countBy(s.hub, which.Filter, history.GroupByTag("digit"))
	if !ok {
		return
	}
	least, most := map[string]int64{}, map[string]int64{}
	for id, item := range s.items {
		group := "digit=" + lastDigit(id)
		if item.unsure {
			most[group]++
		} else if item.execution != "" && which.fits(item.idState) && which.fitsTags(id) {
			least[group]++
			most[group]++
		}
	}
	for _, group := range slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(least)) {
		if n := got[group]; n < least[group] || n > most[group] {
			c.complain("G10a: %d orchestrations in %s fit %+v and have %s, but there are %d to %d", n, s.hub, which.Filter, group, least[group], most[group])
		}
	}
}

// listAll returns all pages of a list, or nil if the cluster does not answer. complete is false if the
// cluster does not list all orchestrations yet.
func (c *client) listAll(q cluster.InstancesQuery) (found map[history.InstanceID]api.Instance, complete bool) {
	found, complete = map[history.InstanceID]api.Instance{}, true
	for {
		var page cluster.InstancesList
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			page, err = node.Instances(ctx, q)
			return err
		})
		if err != nil {
			return nil, false
		}
		complete = complete && !page.Incomplete
		for _, in := range page.Instances {
			if _, twice := found[in.Ref.ID]; twice {
				c.complain("G10a: the list of %+v in %s has %s twice", q.Filter, q.Hub, in.Ref.ID)
			}
			found[in.Ref.ID] = *in
		}
		if q.Cursor = page.Cursor; q.Cursor == "" {
			return found, complete
		}
	}
}

// countBy counts orchestrations. ok is false if the cluster does not answer, or does not count all of them yet.
func (c *client) countBy(hub history.TaskHub, f history.Filter, by history.GroupBy) (groups map[string]int64, ok bool) {
	var counts api.InstanceCounts
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		counts, err = node.CountInstances(ctx, cluster.CountQuery{Hub: hub, Filter: f, By: by})
		return err
	})
	return counts.Groups, err == nil && !counts.Incomplete
}

// checkLists compares the lists at the end with everything that was acknowledged, and with the counts (G10a).
func (l *workload) checkLists() {
	c := l.client(0, 5)
	for _, s := range l.stocks {
		c.list(s, selection{fits: func(idState) bool { return true }})
	}
	found, complete := c.listAll(cluster.InstancesQuery{Hub: "sim", Limit: 1000})
	if !complete {
		l.complain("G10a: after all faults, the cluster does not list all orchestrations: %d", len(found))
		return
	}
	for _, a := range l.acked {
		if _, ok := found[a.ref.ID]; !ok {
			l.complain("G10a: the list of all lacks %s, whose start was acknowledged", a.ref.ID)
		}
	}
	listed := map[history.GroupBy]map[string]int64{history.GroupByStatus: {}, history.GroupByName: {}}
	for _, in := range found {
		listed[history.GroupByStatus][in.Status.String()]++
		listed[history.GroupByName][in.Name]++
	}
	for by, want := range listed {
		if counts, ok := c.countBy("sim", history.Filter{}, by); !ok || !maps.Equal(counts, want) {
			l.complain("G10a: the counts by %s are %v, but the list has %v", by, counts, want)
		}
	}
}

// checkPurged looks for purged orchestrations in everything that the cluster stores.
func (l *workload) checkPurged() {
	purged := map[string]bool{}
	for _, s := range l.stocks {
		for id, item := range s.items {
			if item.purged && !item.unsure {
				purged[string(id)] = true
			}
		}
	}
	for p := uint32(1); p <= l.world.partitions; p++ {
		state, err := l.state(p)
		if err != nil {
			l.complain("read partition %d: %v", p, err)
			return
		}
		err = state.Scan(binary.BigEndian.AppendUint32(nil, p), binary.BigEndian.AppendUint32(nil, p+1), func(key, value []byte) bool {
			for _, id := range slices.Concat(itemID.FindAll(key, -1), itemID.FindAll(value, -1)) {
				if purged[string(id)] {
					l.complain("G11: %s was purged, but there is still %s", id, partition.Describe(key, value))
				}
			}
			return true
		})
		if err != nil {
			l.complain("read partition %d: %v", p, err)
		}
	}
}

// itemID finds the IDs in stocks.
var itemID = regexp.MustCompile(`item-\d+-\d{6}`)

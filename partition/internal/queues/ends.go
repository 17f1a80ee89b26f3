package queues

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A run and its place do not end at the same moment.
//
// A caller can have the result before the owner has the release. So before it refuses a start, or cancels one of
// several runs for it, the owner probes the partitions of the key's runs.
// Each echo comes on the lane of the releases, behind them.
//
// Activities can outlive their run. Then the release names them, and another ticket takes the place, with a grace for
// each stray. That depends on no row of the run, which may be purged, replaced or rewound meanwhile.

// probedRuns bounds the runs at each end of a line that are probed, and the asks that one round decides. For the runs
// between, all partitions are.
const probedRuns = 256

// decideAsks admits or refuses the undecided runs of a key in their order, and begins a round for the rest.
func (o *queueOwner) decideAsks(k *queueKeyRow) error {
	for n := 0; n < probedRuns && k.undecided() > 0; n++ {
		value, err := k.lines[standsUndecided].front(o.reader, o.orderPrefix(standsUndecided, k.name))
		if err != nil {
			return err
		}
		t, err := o.ticketNamedBy(k.name, value)
		if err != nil {
			return err
		}
		var failure *history.Failure
		if !t.mustWait {
			failure = o.refusal(k)
		}
		needsRound := failure != nil || o.mayDisplaceNeedlessly(k, t)
		if t.referred() || needsRound && k.echoes > 0 {
			return nil
		}
		if needsRound && t.position >= k.covered {
			break
		}
		if t.mustWait && !t.again { // the release of the run that it replaces follows the answer
			k.covered = 0
		}
		if o.forget(k, t); failure != nil {
			o.refuse(k, t, failure)
		} else if err := o.admit(k, t, &history.QueueMessage{Ordered: true, Tentative: true}); err != nil {
			return err
		}
	}
	if k.undecided() == 0 || k.echoes > 0 {
		return nil
	}
	return o.probe(k)
}

// mayDisplaceNeedlessly reports whether a run would displace the oldest one or be displaced, although another may have
// ended. For a retry, that can be its own last try.
func (o *queueOwner) mayDisplaceNeedlessly(k *queueKeyRow, t *ticketRow) bool {
	l := o.limitsOf(k)
	return l.WhenFull.Cancels() && (l.PerKey > 1 || t.again) && limitReached(k.runs()-k.evicted, l.PerKey)
}

// probe begins a round. A probe takes the way of the answers, so it also finds a start that has failed.
func (o *queueOwner) probe(k *queueKeyRow) error {
	if err := o.advanceAge(); err != nil {
		return err
	}
	k.round, k.covered = o.lastAge, k.lines[standsUndecided].next
	probed := make(map[[2]uint32]bool)
	lines := k.linesWith(standsAway, standsUndecided)
	everywhere := len(k.newLines()) > 1 && k.unbegun() > probedRuns // reading the ends of each priority would take too long
	if everywhere {
		lines = []queueStanding{standsHolding, standsReturning, standsNew, standsAway}
	}
	for _, stands := range lines {
		if stands == standsUndecided && k.echoes > 0 { // these only make sure that the round ends
			break
		}
		tickets, err := o.ticketsIn(k, stands, 0, probedRuns)
		if line := k.line(stands); err == nil && (line.count > probedRuns || everywhere && stands == standsNew) {
			var newest []*ticketRow
			newest, err = o.ticketsIn(k, stands, line.next-min(line.next, probedRuns), probedRuns)
			tickets = slices.Concat(tickets, newest, o.standIns(k))
		}
		if err != nil {
			return err
		}
		for _, t := range tickets {
			if way := [...]uint32{o.homeOf(cmp.Or(t.via, t.instance)), o.homeOf(t.instance)}; !probed[way] {
				probed[way] = true
				k.echoes++
				o.tell(k.name, t, history.QueueProbe).Age = k.round
			}
		}
	}
	return nil
}

// standIns returns a ticket for each way to a partition: the direct one, and those through the starters of a key's runs.
// A probe needs no instance, only an ID that leads there.
func (o *queueOwner) standIns(k *queueKeyRow) (all []*ticketRow) {
	missing := make(map[uint32]bool)
	for slot := range history.Slot(history.Slots) {
		missing[o.homeOfSlot(slot)] = true
	}
	for n := 0; len(missing) > 0; n++ {
		if id := history.InstanceID(fmt.Sprint("probe:", n)); missing[o.homeOf(id)] {
			delete(missing, o.homeOf(id))
			all = append(all, &ticketRow{ticketName: ticketName{instance: id}})
		}
	}
	direct := all
	for _, from := range direct {
		if o.partitionOf == nil || k.starters&starterBit(o.homeOf(from.instance)) == 0 {
			continue
		}
		for _, to := range direct {
			all = append(all, &ticketRow{ticketName: to.ticketName, via: from.instance})
		}
	}
	return all
}

// starterBit returns the bit of a partition. If two shared one, that would only cost probes.
func starterBit(partition uint32) uint64 { return 1 << (partition % 64) }

// homeOf returns a number that only instances of one partition share.
func (o *queueOwner) homeOf(id history.InstanceID) uint32 {
	return o.homeOfSlot(history.SlotOf(o.addr.Hub, id))
}

func (o *queueOwner) homeOfSlot(slot history.Slot) uint32 {
	if o.partitionOf == nil {
		return uint32(slot)
	}
	return o.partitionOf(slot)
}

// endedRun begins the name of a ticket that waits for strays.
const endedRun = "ended/"

func (t *ticketName) ended() bool { return strings.HasPrefix(string(t.run), endedRun) }

// awaitStrays keeps the place that a run has released. The step of each grace has the key and the ticket as its name.
func (o *queueOwner) awaitStrays(k *queueKeyRow, id history.InstanceID, stands queueStanding, strays []history.Stray) error {
	t := &ticketRow{ticketName: ticketName{id, history.ExecutionID(fmt.Sprint(endedRun, o.lastAge))}, evicted: true}
	for _, s := range strays {
		if s.Age >= history.QueueGrace {
			continue
		}
		if err := o.advanceAge(); err != nil {
			return err
		}
		timer := rows.Timer{Due: rows.NormalTime(o.now.Add(history.QueueGrace - s.Age)), Address: o.owner, Kind: rows.QueueTimer, ID: int32(o.lastAge & (1<<31 - 1))}
		timer.Step = &history.AwaitedStep{Name: k.name + "\x00" + string(id) + "\x00" + string(t.run), Child: s.Instance, Local: s.Instance == ""}
		rows.ArmTimer(o.store, timer)
		o.armed = append(o.armed, timer)
		t.graces++
	}
	if t.graces > 0 {
		k.evicted++
		k.ending++
		o.enterLine(k, t, stands)
	}
	return nil
}

// EndGrace fires a [rows.QueueTimer] that is armed. The last one of a run frees its place.
func EndGrace(s rows.Store, timer rows.Timer, now time.Time) (Address, Effects, error) {
	a, _, err := parseQueueKey(queueKeys{timer.Address}.queueKey())
	if err != nil {
		return a, Effects{}, err
	}
	fx, err := ownQueue(s, a, now, func(o *queueOwner) (bool, error) {
		k, t, err := o.ticketOfGrace(timer)
		if err != nil {
			return false, err
		}
		s.Delete(timer.Key())
		if t.graces--; t.graces > 0 {
			o.writeTicket(k, t)
			return false, nil
		}
		k.ending--
		o.forget(k, t)
		return true, o.serveKey(k)
	})
	return a, fx, err
}

func (q *storedQueue) ticketOfGrace(timer rows.Timer) (*queueKeyRow, *ticketRow, error) {
	malformed := fmt.Errorf("%w: timer %d has no ticket", pack.ErrMalformed, timer.ID)
	value, err := q.reader.Get(timer.Key())
	if err != nil {
		return nil, nil, err
	}
	step, err := rows.DecodeAwaited(value)
	if step == nil {
		return nil, nil, cmp.Or(err, malformed)
	}
	key, name, _ := strings.Cut(step.Name, "\x00")
	id, run, _ := strings.Cut(name, "\x00")
	t, err := q.readTicket(key, ticketName{history.InstanceID(id), history.ExecutionID(run)})
	if t == nil {
		return nil, nil, cmp.Or(err, malformed)
	}
	k, err := q.readKey(key)
	return k, t, err
}

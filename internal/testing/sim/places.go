//go:build long

package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// placeWatch checks at every moment that the places which queues count are the runs that they have admitted (G36).
// A leader reports to it when it learns that an entry about a run is applied, which is before it sends that entry's
// messages. So the newest reports of all partitions are a state that the cluster could have at one moment.
// While a flipped bit keeps a leader from reporting, its messages and answers are lost, so its last report stays valid.
// It is safe for concurrent use.
type placeWatch struct {
	partitions uint32
	flipped    atomic.Pointer[nodeFile] // the only file that a leader may be unable to read

	mu       sync.Mutex // guards the fields below
	reports  map[uint32]*placeReport
	overdue  map[uint32]uint64 // by partition: the epoch of the leader that could not report
	first    string            // problem
	admitted map[ticket]bool   // all that have been
}

type nodeFile struct {
	node *node
	path string
}

// seat is an ID in a key of a queue.
type seat struct {
	queue, key string
	id         history.InstanceID
}

// ticket is a request of a run for a place.
type ticket struct {
	seat
	history.Ticket
}

// placeReport is what a partition has stored about queues and their runs.
type placeReport struct {
	epoch    uint64
	runs     map[history.InstanceID]*partition.Record
	owned    map[seat]string // an H for each place, then a W for each wait
	ranks    map[seat]int    // the priorities of the waits
	sent     []sentSeat
	received map[uint32]uint64 // by partition
}

// sentSeat is a message between a run and its queue that is still in the outbox.
type sentSeat struct {
	seat
	to     uint32
	number uint64
}

func newPlaceWatch(partitions uint32) *placeWatch {
	return &placeWatch{partitions: partitions, reports: map[uint32]*placeReport{}, overdue: map[uint32]uint64{}, admitted: map[ticket]bool{}}
}

// watchedLog makes a leader report. Only the leader's loop calls Propose and Applied.
type watchedLog struct {
	leader.Log
	values    *valuefiles.Files
	watch     *placeWatch
	node      *node
	partition uint32
	pending   []uint64 // the entries that concern a run, and were not reported
}

// plant makes a leader report, first of all what the leaders before it have left.
func (w *placeWatch) plant(c *leader.Config, n *node) {
	c.Log = &watchedLog{Log: c.Log, values: c.Values, watch: w, node: n, partition: c.Partition, pending: []uint64{0}}
	c.Transport = watchedTransport{c.Transport, w}
}

func (l *watchedLog) Propose(batch []byte) (uint64, error) {
	sequence, err := l.Log.Propose(batch)
	if err == nil && bytes.Contains(batch, []byte(queuedPrefix)) {
		l.pending = append(l.pending, sequence)
	}
	return sequence, err
}

func (l *watchedLog) Applied() uint64 {
	applied := l.Log.Applied()
	if len(l.pending) > 0 && l.pending[0] <= applied {
		defer l.values.Hold()()
		state := l.State().(*pebble.DB).NewSnapshot()
		r, err := readPlaces(reader{state, l.values}, l.partition, l.watch.partitions)
		r.epoch = l.Epoch()
		if l.watch.take(l.node, l.partition, r, errors.Join(err, state.Close())) {
			l.pending = slices.DeleteFunc(l.pending, func(sequence uint64) bool { return sequence <= applied })
		}
	}
	return applied
}

// watchedTransport loses what a partition says while its report is overdue.
type watchedTransport struct {
	leader.Transport
	watch *placeWatch
}

func (t watchedTransport) Send(run leader.LaneRun, done func(leader.LaneAnswer, error)) {
	if err := t.watch.checkReported(run.From); err != nil {
		go done(leader.LaneAnswer{}, err)
		return
	}
	t.Transport.Send(run, func(answer leader.LaneAnswer, err error) {
		if lost := t.watch.checkReported(run.To); lost != nil {
			answer, err = leader.LaneAnswer{}, lost
		}
		done(answer, err)
	})
}

func (w *placeWatch) checkReported(p uint32) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, overdue := w.overdue[p]; overdue {
		return fmt.Errorf("partition %d has not reported its queues", p)
	}
	return nil
}

func readPlaces(state reader, p, partitions uint32) (*placeReport, error) {
	r := &placeReport{runs: map[history.InstanceID]*partition.Record{}, owned: map[seat]string{}, ranks: map[seat]int{}, received: map[uint32]uint64{}}
	for n := range queuedRuns {
		ref := queuedRef(n)
		rec, err := partition.ReadRecord(state, partition.NewAddress(p, ref.Hub, ref.ID))
		if err != nil {
			return r, err
		}
		if rec != nil {
			r.runs[ref.ID] = rec
		}
	}
	for _, q := range simQueues {
		for _, key := range queueKeys {
			d, err := partition.ReadQueue(state, partition.QueueAddress{Partition: p, Hub: "sim", Name: q.Name()}, history.QueueQuery{Key: &key, Max: 1000})
			if err != nil && !errors.Is(err, partition.ErrQueueUnknown) {
				return r, err
			}
			for _, run := range d.Holders {
				if !run.Ending {
					r.owned[seat{q.Name(), key, run.Instance}] += "H"
				}
			}
			for _, run := range d.Waiters {
				r.owned[seat{q.Name(), key, run.Instance}] += "W"
				r.ranks[seat{q.Name(), key, run.Instance}] = run.Priority
			}
		}
	}
	for other := uint32(1); other <= partitions; other++ {
		in, err := partition.ReadInLane(state, p, other)
		r.received[other] = in.Received
		if err := cmp.Or(err, r.readLane(state, p, other)); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (r *placeReport) readLane(state reader, from, to uint32) (failed error) {
	err := partition.ReadOutbox(state, from, to, 0, func(number uint64, data []byte, _ int) bool {
		if !bytes.Contains(data, []byte(queuedPrefix)) {
			return true
		}
		var m *partition.OutboxMessage
		if m, failed = partition.DecodeOutboxMessage(data); failed != nil {
			return false
		}
		if body, ok := m.Event.Body.(*history.QueueMessage); ok {
			if body.Op.ForOwner() {
				m.To = m.From
			}
			m.To = cmp.Or(body.For, m.To)
			r.sent = append(r.sent, sentSeat{seat{body.Entry.Queue, body.Entry.Key, ""}, to, number}) // undecided runs may wait for it
			r.sent = append(r.sent, sentSeat{seat{body.Entry.Queue, body.Entry.Key, m.To}, to, number})
		}
		return true
	})
	return cmp.Or(err, failed)
}

// take notes a report, unless a newer leader has reported, and checks the cluster.
// It returns false if the leader must try again.
func (w *placeWatch) take(n *node, p uint32, r *placeReport, err error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if flipped := w.flipped.Load(); err != nil && (flipped == nil || flipped.node != n || !isDamageOf(flipped.path, err)) {
		w.first = cmp.Or(w.first, fmt.Sprintf("read the queues of partition %d: %v", p, err))
	}
	if known := w.reports[p]; w.first != "" || known != nil && known.epoch > r.epoch {
		return true
	}
	if err != nil {
		w.overdue[p] = max(w.overdue[p], r.epoch)
		return false
	}
	if r.epoch >= w.overdue[p] {
		delete(w.overdue, p)
	}
	if w.reports[p] = r; len(w.reports) == int(w.partitions) {
		w.first = w.flaw()
	}
	return true
}

// isDamageOf reports whether an error says that a table, or a file of values, is damaged.
func isDamageOf(path string, err error) bool {
	if damage := pebble.ExtractDataCorruptionInfo(err); damage != nil {
		return damage.Path == path
	}
	return pebble.IsCorruptionError(err) && valuewatch.IsFile(path) && strings.Contains(err.Error(), path)
}

// flaw compares what the runs have with what the queues count. They may differ only while a message between them is
// on its way, and no run is ever admitted without a place.
func (w *placeWatch) flaw() string {
	owned, claimed, underWay := map[seat]string{}, map[seat]string{}, map[seat]bool{}
	ranks, wanted := map[seat]int{}, map[seat]int{}
	inKey, inQueue := map[seat]int{}, map[string]int{}
	for from, r := range w.reports {
		maps.Copy(owned, r.owned)
		maps.Copy(ranks, r.ranks)
		for _, m := range r.sent {
			underWay[m.seat] = underWay[m.seat] || m.number > w.reports[m.to].received[from]
		}
		for id, rec := range r.runs {
			if (rec.Place == nil || rec.Place.LacksKey()) && strings.HasPrefix(rec.Name, lodgerPrefix) && (rec.Episodes == 0 || rec.Status.Ended()) {
				if passed := w.passed(rec); passed != "" {
					return fmt.Sprintf("%s has a place, although the key of the earlier %s is not known", passed, id)
				}
				continue
			}
			if rec.Place == nil || rec.Place.LacksKey() {
				return fmt.Sprintf("%s is in no queue: %v", id, rec)
			}
			s := seat{rec.Place.Entry.Queue, rec.Place.Entry.Key, id}
			switch why := misplaced(rec); {
			case why != "":
				return fmt.Sprintf("%s %s: %v", id, why, rec)
			case rec.HasPlace():
				claimed[s], w.admitted[ticket{s, rec.Place.Ticket}] = "H", true
				inKey[seat{s.queue, s.key, ""}]++
				inQueue[s.queue]++
			case rec.Place.State != partition.PlaceNone:
				claimed[s], wanted[s] = "W", rec.Place.Entry.Priority
			}
		}
	}
	for _, q := range simQueues {
		for _, key := range queueKeys {
			if l, n := q.Limits(), inKey[seat{q.Name(), key, ""}]; n > l.PerKey || l.InAll > 0 && inQueue[q.Name()] > l.InAll {
				return fmt.Sprintf("queue %s has admitted %d runs, %d of them for %s; its limits are %+v", q.Name(), inQueue[q.Name()], n, key, l)
			}
		}
	}
	for _, s := range slices.Concat(slices.Collect(maps.Keys(owned)), slices.Collect(maps.Keys(claimed))) {
		undecided := claimed[s] == "W" && owned[s] == "" && underWay[seat{s.queue, s.key, ""}]
		if placeless := claimed[s] == "H" && (owned[s] == "" || owned[s][0] != 'H'); placeless || owned[s] != claimed[s] && !underWay[s] && !undecided {
			return fmt.Sprintf("%s has %q in queue %s for %s, but the queue counts %q (H: holds a place, W: waits)", s.id, claimed[s], s.queue, s.key, owned[s])
		}
		if claimed[s] == "W" && owned[s] == "W" && !underWay[s] && ranks[s] != wanted[s] {
			return fmt.Sprintf("%s has priority %d, but waits in queue %s with %d", s.id, wanted[s], s.queue, ranks[s])
		}
	}
	return ""
}

// misplaced says why the place of a run does not fit what it does, or returns "".
func misplaced(rec *partition.Record) string {
	p, open := rec.Place, !rec.Status.Ended()
	i := slices.IndexFunc(simQueues, func(q reprise.Queue) bool { return q.Name() == p.Entry.Queue })
	frees, onlyWaits := simQueues[i].Limits().FreeWhileWaiting, len(rec.Awaits) > 0 && rec.Activities == 0
	switch {
	case open == (p.State == partition.PlaceNone) && (!open || i >= leavingQueues && !p.Idle):
		return "has a place that does not fit its status"
	case p.Idle && !(frees && onlyWaits):
		return "is idle, but must have a place"
	case p.Frees && rec.HasPlace() && onlyWaits && rec.Stored == 0 && rec.CancelRequested.IsZero() && !rec.IsParked() && !rec.IsClaiming():
		return "keeps a place that it does not need"
	case fmt.Sprint(p.Entry.Priority) != rec.Tags[rankTag]:
		return "has lost its priority " + rec.Tags[rankTag]
	}
	return ""
}

// passed returns a run of the same orchestrator that has overtaken one whose key is not known, or "". Other orchestrators
// may pass after [history.KeyPatience]. A run that was started before its partition knew of the queue has its creation
// time as its age, and may have been passed then.
func (w *placeWatch) passed(earlier *partition.Record) history.InstanceID {
	p := earlier.Place
	if !earlier.HasPlace() || p.Age == 0 || int64(p.Age) == earlier.Created.UnixNano() {
		return ""
	}
	for _, r := range w.reports {
		for id, rec := range r.runs {
			if rec.HasPlace() && !rec.Place.LacksKey() && rec.Name == earlier.Name && rec.Place.Entry.Queue == p.Entry.Queue && rec.Place.Age > p.Age {
				return id
			}
		}
	}
	return ""
}

// problem returns the first thing that was wrong, or "".
func (w *placeWatch) problem() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.first
}

// openRun describes a run that may not have ended, or returns "".
func (w *placeWatch) openRun() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.overdue) > 0 {
		return fmt.Sprintf("the partitions %v have not reported their runs", slices.Sorted(maps.Keys(w.overdue)))
	}
	for _, r := range w.reports {
		for id, rec := range r.runs {
			if !rec.Status.Ended() {
				return fmt.Sprintf("%s has not ended: %v", id, rec)
			}
		}
	}
	return ""
}

// countAdmitted returns how often a run has got a place.
func (w *placeWatch) countAdmitted() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.admitted)
}

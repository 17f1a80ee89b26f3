package leader

import (
	"bytes"
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// ledger is what the checks of the exact simulation remember.
type ledger struct {
	written         map[string]bool   // keys of the activities that were ever committed
	results         map[string]string // acknowledged ones, by instance and input
	clocks          [exactPartitions + 1]time.Time
	additions       int // to the counter
	purged, rewound []string
	streams         map[history.InstanceID]*exactStream
}

const afterCommit = "no effect before its commit"

func exactAddress(id history.InstanceID) partition.Address {
	return partition.NewAddress(exactPartitionOf(history.SlotOf(history.DefaultTaskHub, id)), history.DefaultTaskHub, id)
}

func tableOfKey(key []byte) partition.Table { return partition.TableOf(string(key)) }

// namesAny reports whether a key belongs to one of the instances.
func namesAny(key []byte, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return bytes.Contains(key, []byte("\x00"+id+"\x00")) })
}

func (w *world) state() state.Applied { return state.Applied{Reader: w.db} }

func (w *world) record(addr partition.Address) *partition.Record {
	rec, err := partition.ReadRecord(w.state(), addr)
	w.must(err)
	return rec
}

func (w *world) traceRow(kind pebble.InternalKeyKind, key, value []byte) {
	if kind != pebble.InternalKeyKindSet {
		value = nil
	}
	if w.traced {
		w.print("    " + kind.String() + " " + partition.Describe(key, value))
	}
}

// checkRow sees each row before it is committed.
func (w *world) checkRow(p uint32, key, value []byte) {
	switch tableOfKey(key) {
	case partition.TableActivities:
		w.ledger.written[string(key)] = true
	case partition.TableMeta:
		meta, err := partition.DecodeMeta(value)
		w.must(err)
		w.require(!meta.Clock.Before(w.ledger.clocks[p]), "clocks never run backward", "partition %d, by %v", p, w.ledger.clocks[p].Sub(meta.Clock))
		w.ledger.clocks[p] = meta.Clock
	case partition.TableHistory:
		old, err := w.state().Get(key)
		w.must(err)
		if old != nil {
			w.require(namesAny(key, w.ledger.rewound), "histories only grow", "%s was written again", partition.Describe(key, nil))
		}
	}
}

// noteActivities is called with the key of each committed row of a history, because a lone activity has no key of its own.
func (w *world) noteActivities(key []byte) {
	addr, _, err := partition.ParseAddress(key)
	w.must(err)
	w.must(partition.ReadActivities(w.state(), addr, func(id int32, _ *partition.Activity) bool {
		w.ledger.written[string(addr.ActivityKey(id))] = true
		return true
	}))
}

func (w *world) checkAcknowledged(q request) {
	addr := exactAddress(q.instance.ID)
	if _, ok := q.command.(*purgeCommand); ok {
		w.require(w.record(addr) == nil, afterCommit, "the purge of %s was acknowledged", addr)
		return
	}
	answer, err := partition.ReadAnswer(w.state(), addr, partition.ByMinute, q.identity.ID, q.identity.Sent)
	w.must(err)
	w.require(answer != nil, afterCommit, "%T to %s was acknowledged", q.command, addr)
}

func (w *world) checkSent(run LaneRun) {
	for i, sent := range run.Messages {
		n := run.First + uint64(i)
		committed, err := partition.ReadOutboxMessage(w.state(), run.From, run.To, n)
		w.must(err)
		w.require(bytes.Equal(sent, committed) || committed == nil && n <= w.received(run), afterCommit, "message %d from %d to %d was sent", n, run.From, run.To)
	}
}

func (w *world) checkReceived(run LaneRun, a LaneAnswer) {
	w.require(a.Received <= w.received(run), afterCommit, "message %d from %d to %d was acknowledged", a.Received, run.From, run.To)
}

func (w *world) received(run LaneRun) uint64 {
	lane, err := partition.ReadInLane(w.state(), run.To, run.From)
	w.must(err)
	return lane.Received
}

func resultKey(id history.InstanceID, input string) string { return string(id) + "/" + input }

func (w *world) checkDispatched(task contract.ActivityTask) {
	id := task.Attempt
	w.require(w.ledger.written[string(exactAddress(id.Instance).ActivityKey(id.TaskID))], afterCommit, "%s was dispatched", describeAttempt(id))
	deposed := id.Fence.Epoch < w.current[id.Partition].log.epoch
	w.require(deposed || w.ledger.results[resultKey(id.Instance, string(task.Input))] == "", "exactly once", "%s was dispatched after its result was recorded", describeAttempt(id))
}

func (w *world) checkRecorded(task contract.ActivityTask, r contract.ActivityResult) {
	id := task.Attempt
	pending, err := partition.ReadActivity(w.state(), exactAddress(id.Instance), id.TaskID)
	w.must(err)
	w.require(pending == nil, afterCommit, "the result of %s was acknowledged", describeAttempt(id))
	w.checkResult(resultKey(id.Instance, string(task.Input)), string(r.Result))
}

// checkResult requires that nodes and clients all see the same result of an activity.
func (w *world) checkResult(key, result string) {
	first := cmp.Or(w.ledger.results[key], result)
	w.require(first == result, "exactly once", "activity %s has the results %s and %s", key, first, result)
	w.ledger.results[key] = result
}

// checkRead sees the status of an instance whose start was acknowledged.
func (w *world) checkRead(addr partition.Address, in api.Instance, err error) {
	rec := w.record(addr)
	w.require(rec != nil, "nothing acknowledged is lost", "%s is gone", addr)
	w.require(err == nil && in.Execution == rec.Execution && in.HistoryEvents == rec.Events, "reads show what is committed",
		"%s has %d events, but the read shows %d (error: %v)", addr, rec.Events, in.HistoryEvents, err)
}

// attemptResult matches an input with a fence; see [exactNodes].
var attemptResult = regexp.MustCompile(`(\w)<[^>]*>`)

func (w *world) checkOutcome(in api.Instance, status history.Status, output string) {
	if strings.HasPrefix(in.Name, "plead:") {
		w.checkCanceled(in)
		return
	}
	got := attemptResult.ReplaceAllString(string(in.Output), "$1")
	w.require(in.Status == status && got == output, "outputs are right", "%s is %v with %q, want %v with %q", in.Ref.ID, in.Status, got, status, output)
	switch program, arg, _ := strings.Cut(in.Name, ":"); program {
	case "call": // the results are those of other instances
	case "sleep":
		d, err := time.ParseDuration(arg)
		w.must(err)
		w.require(in.Completed.Sub(in.Created) >= d, "no timer is early", "%s slept for %v", in.Ref.ID, in.Completed.Sub(in.Created))
	default:
		for _, m := range attemptResult.FindAllStringSubmatch(string(in.Output), -1) {
			w.checkResult(resultKey(in.Ref.ID, m[1]), m[0])
		}
	}
}

func (w *world) checkState(p uint32) {
	violations, err := partition.Check(w.state(), p)
	w.must(err)
	var all []string
	for _, v := range violations {
		all = append(all, v.String())
	}
	slices.Sort(all)
	w.require(len(all) == 0, "the state is consistent", "partition %d: %s", p, strings.Join(all, "; "))
}

// checkEnd runs when nothing happens any more.
func (w *world) checkEnd() {
	for p := range uint32(exactPartitions) {
		w.checkState(p + 1)
	}
	for _, c := range w.clients {
		w.require(c.doing == "", "everything ends", "the client of %s still %s", c.id, c.doing)
	}
	for _, id := range slices.Sorted(maps.Keys(w.ledger.streams)) {
		w.checkStream(id, w.ledger.streams[id])
	}
	var keys [][]byte
	w.must(w.state().Scan(nil, nil, func(key, _ []byte) bool { keys = append(keys, bytes.Clone(key)); return true }))
	for _, key := range keys {
		w.require(!namesAny(key, w.ledger.purged), "a purge leaves nothing", "%q is left", key)
		switch tableOfKey(key) {
		case partition.TableOutbox, partition.TableInbox, partition.TableActivities, partition.TableTimers, partition.TableParked:
			w.require(false, "everything ends", "%s is left", partition.Describe(key, nil))
		case partition.TableInstances:
			addr, _, err := partition.ParseAddress(key)
			w.must(err)
			rec := w.record(addr)
			w.require(rec.Status.Ended() || rec.Entity != nil && !rec.InUse(), "everything ends", "%s still runs or is locked", addr)
		}
	}
	count, addr := "0", exactAddress(exactCounter)
	if rec := w.record(addr); rec != nil {
		state, err := partition.ReadState(w.state(), addr, rec)
		w.must(err)
		count = string(state)
	}
	w.require(count == strconv.Itoa(w.ledger.additions), "exactly once", "the counter is %s after %d additions", count, w.ledger.additions)
}

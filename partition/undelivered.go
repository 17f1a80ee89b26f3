package partition

import (
	"crypto/sha256"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The entry that deletes an execution must save what only that execution had. Its unhandled events become dropped events
// of the ID. And each message that no code has any more gets a *loss*: a row among the receipts that lets one repetition
// of its message ID through. The history has no message IDs of events, so a loss and a receipt meet in a keyed sum.

const (
	sumBytes = 8
	// movedKeyBytes bounds the rows of the dropped events in the entry itself. Each counts with its keys and movedRowBytes.
	movedKeyBytes = 16 << 20
	movedRowBytes = 128
	// maxLosses bounds the losses of one entry. No run can leave more events unread.
	maxLosses = 100_000
	// maxMoves bounds through how many runs a repetition follows its event.
	maxMoves = 100
)

// fitting returns how many of the unhandled events one entry can move.
func (x *Received) fitting() int {
	most, bytes := movedKeyBytes/(2*len(rows.Path(x.a))+movedRowBytes), 0
	for i, m := range x.unhandled {
		if bytes += m.Bytes; i == most || bytes > maxCopiedBytes {
			return i
		}
	}
	return len(x.unhandled)
}

// FitsEntry reports whether [Received.Dropped] returns each unhandled event.
func (x *Received) FitsEntry() bool { return x.fitting() == len(x.unhandled) }

// Dropped returns the unhandled events as dropped ones. how says what deletes their execution.
func (x *Received) Dropped(now time.Time, how string) (all []history.Unhandled, _ error) {
	for i := range x.fitting() {
		u, err := x.Item(i)
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	if more := int64(len(x.unhandled)-len(all)) + max(x.unknown, 0); more > 0 {
		all = append(all, x.countedItem(more))
	}
	for i := range all {
		all[i].Time = now
		all[i].Failure.Message += ", and " + how
	}
	return all, nil
}

// EventSum stands for an event. It is keyed, because its receipt outlives a purge.
func EventSum(secret history.Secret, a Address, name string, data history.Payload) []byte {
	digest := sha256.Sum256(data)
	sum := secret.Hash(a.Hub, history.InstanceID("\x00"+string(a.ID)+"\x00"+history.EventName(name)+"\x00"+string(digest[:])))
	return sum[:sumBytes]
}

// lossName names the loss of a message in a run. sum is the [EventSum] of an event, or the request of an update.
func lossName(run history.ExecutionID, sum []byte) string {
	return "\x00" + string(run) + "\x00" + string(sum)
}

// setLoss writes a loss as a refusal of the last day, so that it outlives each receipt of its run.
func setLoss(s Store, a Address, name string, until time.Time, copies int64, next history.ExecutionID) {
	SetReceipt(s, a, name, until, Receipt{Sent: until, Answer: Answer{Code: 1, Execution: next}, lost: copies})
}

// NoteMove leads from the receipt of an event to the run to which the event has moved on. until is as for [ReadReceipt].
func NoteMove(s Store, secret history.Secret, a Address, e *history.EventRaised, from, to history.ExecutionID, until time.Time) {
	if len(secret) > 0 {
		setLoss(s, a, lossName(from, EventSum(secret, a, e.Name, e.Input)), until, 0, to)
	}
}

// NoteLosses writes the losses of a replaced run: its unhandled events, or after a restart all messages of its last
// execution. The input of that has what earlier executions have made of theirs. until is as for [ReadReceipt].
func (x *Received) NoteLosses(s Store, secret history.Secret, restarted bool, until time.Time) error {
	lost, run := x.unhandled, x.r.StartedAs()
	if restarted {
		lost = x.all
	}
	var names []string
	copies := map[string]int64{}
	for _, m := range lost[max(len(lost)-maxLosses, 0):] {
		var name string
		switch b := m.event.Body.(type) {
		case *history.EventRaised:
			data, err := x.data(m)
			if err != nil {
				return err
			}
			name = lossName(run, EventSum(secret, x.a, b.Name, data))
		case *history.UpdateRequested:
			if history.IsMessageRequest(b.Request) {
				name = lossName(run, []byte(b.Request))
			}
		}
		if copies[name]++; name != "" && copies[name] == 1 {
			names = append(names, name)
		}
	}
	for _, name := range names {
		setLoss(s, x.a, name, until, copies[name], "")
	}
	return nil
}

// TakeBackReceipt deletes the receipt of a message with an ID if an open run lacks that message, and reports whether it has
// done so. sum is as for [lossName]. The receipt is in one of the days from since to until.
func TakeBackReceipt(s Store, a Address, r *Record, request string, receipt *Receipt, sum []byte, since, until time.Time) (bool, error) {
	if r == nil || r.Entity != nil || r.Status.Ended() || receipt.Code != 0 || r.IsExecution(receipt.Execution) || !history.IsMessageRequest(request) {
		return false, nil
	}
	for run, moves := receipt.Execution, 0; run != ""; moves++ { // it is empty if the event was dropped
		name := lossName(run, sum)
		loss, err := ReadReceipt(s, a, name, time.Time{}, since, until)
		if loss != nil && loss.lost > 0 {
			setLoss(s, a, name, loss.Sent, loss.lost-1, "")
			break
		}
		if loss == nil || loss.Execution == "" || moves == maxMoves {
			return false, err
		}
		run = loss.Execution
	}
	DeleteReceipts(s, a, request, since, until)
	return true, nil
}

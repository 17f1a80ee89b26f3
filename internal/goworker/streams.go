package goworker

import (
	"slices"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/streambuf"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// sentBatch is a batch on its way.
type sentBatch struct {
	streambuf.Batch
	conn *workerconn.Conn
}

// sendWrites sends items of streams, each on the connection of its attempt.
func (as *attempts) sendWrites(batches []streambuf.Batch) {
	as.mu.Lock()
	defer as.mu.Unlock()
	byConn := make(map[*workerconn.Conn][]streambuf.Batch)
	for _, b := range slices.DeleteFunc(batches, as.putOff) {
		conn := as.main
		if a := as.byID[b.Attempt]; a != nil {
			conn = a.conn
		}
		byConn[conn] = append(byConn[conn], b)
	}
	for conn, batches := range byConn {
		as.sendWritesOn(conn, batches)
	}
}

// sendWritesOn is called with mu held.
func (as *attempts) sendWritesOn(conn *workerconn.Conn, batches []streambuf.Batch) {
	all := make([]contract.Writes, len(batches))
	for i, b := range batches {
		all[i] = b.Writes
	}
	sent := as.note(conn, workerwire.NoteWrite, all)
	for _, b := range batches {
		if sent {
			as.writing[b.Attempt] = sentBatch{b, conn}
		} else {
			b.Settle(contract.WriteAgain)
		}
	}
}

// putOff settles a batch that must wait, and reports that; see [cuts]. Call with mu held.
func (as *attempts) putOff(b streambuf.Batch) bool {
	a, what, bytes := as.byID[b.Attempt], cargo{itemsCargo, b.Attempt}, b.Written.Bytes()
	if a == nil || a.conn != as.main || bytes < notedBytes {
		return false
	}
	if _, err := as.cuts.held(what); err != nil {
		b.Settle(contract.WriteAgain)
		return true
	}
	as.cuts.begin(what, a.task.Name, bytes, 0)
	return false
}

// written takes the verdicts of leaders.
func (as *attempts) written(all []workerwire.WriteVerdict) error {
	as.mu.Lock()
	defer as.mu.Unlock()
	for _, v := range all {
		b, ok := as.writing[v.Attempt]
		if !ok {
			continue
		}
		delete(as.writing, v.Attempt)
		as.cuts.drop(cargo{itemsCargo, v.Attempt}, false)
		if a := as.byID[v.Attempt]; a != nil && v.Verdict == contract.WriteUnwanted {
			a.cancel(streambuf.ErrUnwanted)
		}
		b.Settle(v.Verdict)
	}
	return nil
}

// writeAgain gives up on the verdicts of a connection that has ended. Call with mu held.
func (as *attempts) writeAgain(conn *workerconn.Conn) {
	for id, b := range as.writing {
		if b.conn == conn {
			b.Settle(contract.WriteAgain)
			delete(as.writing, id)
		}
	}
}

package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/patches"
)

// past is the history of an instance that is to be rewound.
type past struct {
	rows      [][]history.Event // by episode
	sizes     []historySize     // of all rows before an episode, and in the end of all
	omits     bool              // some payloads were not read
	decisions map[int32]*pastDecision
	end       *history.ExecutionCompleted
	execution history.ExecutionID // the last one
	forkedIn  int64               // the episode with which a fork began; 0: it is no fork
	gaveUp    int64               // see [history.Note]
	// lacksRewind is set if the last rewind has no event. Below [history.EffectsLevel], an end by the server drops that.
	lacksRewind bool
	hasEdition  bool // of 2 or later
	guarded     bool // a decision has [history.Note].Guarded; in a [ForkPoint], any event

	notes   history.Notes // those that the rows lack
	locals  []*localCall
	undos   []*undo
	undoing map[int32]*undo // the newest of each saga, by [history.UndoNote].Since
}

// pastDecision is a decision that an instance has made, with what became of it.
type pastDecision struct {
	history.Event
	row       int64 // the episode
	execution history.ExecutionID
	// outcome arrived in the episode outcomeRow. Nil: it did not arrive.
	outcome    *history.Event
	outcomeRow int64
	// endedUnder is the execution that has got the outcome, or has stopped waiting for it. Empty: none has.
	endedUnder history.ExecutionID
	// canceledRow is the episode in which the code stopped waiting for the outcome, and askedRow the
	// one in which it asked a child or an activity to end. -1: it did not.
	canceledRow int64
	askedRow    int64
	awaited     bool   // it was asked to end in edition 2; see pastcancels.go
	notBegun    bool   // it was canceled before it began
	inputSum    uint64 // xxhash of its payload, if that is large
	tries       *tries // of an activity; see joinTries
	skipped     bool   // it does not run again, because another try has the result; see skipRetried

	decidedBy history.ExecutionID // unlike execution, a fork does not change it
	local     *localCall          // to which it belongs
	undo      *undo               // to which it belongs
	void      bool                // nothing is kept of it; see voidUndone
	settled   bool                // the code gets its failure again; see keepSettled
	clockRead int64               // see [history.Note]
}

// maxPastEvents and maxPastBytes bound what is read for a rewind, because the partition waits meanwhile.
const (
	maxPastEvents = 100_000
	maxPastBytes  = 256 << 20
)

// readPast reads the history of an instance. Of its large payloads, it reads only those that a rewind writes again.
// The others may be far more than what is stored.
func readPast(r Reader, a Address, rec *Record, o RewindOptions) (*past, error) {
	if rec.Events > maxPastEvents {
		return nil, fmt.Errorf("%w: its history has %d events; at most %d are allowed; restart it instead", ErrNotRewindable, rec.Events, maxPastEvents)
	}
	p, err := readPastWith(r, a, rec, o.Notes, func(int64, history.Event) bool { return true })
	if err != nil || !p.omits {
		return p, err
	}
	way, refusal := p.wayBack(o.Undone)
	if refusal != nil {
		return p, nil // the caller finds that, too, and needs no payloads
	}
	cut := way.cut
	if err := refuseCopies(copiedBytes(slices.Concat(p.rows[cut:]...))); err != nil {
		return nil, err
	}
	return readPastWith(r, a, rec, o.Notes, func(row int64, e history.Event) bool { return row < cut && !p.isResent(e.ID, cut) })
}

// isResent reports whether a decision sends its input again if the instance goes on before an episode. The input of
// an activity stays in the history.
func (p *past) isResent(id int32, cut int64) bool {
	d := p.decisions[id]
	return d != nil && d.isWork() && d.isOpen(cut) && d.Body.Kind() != history.KindTaskScheduled
}

// readPastWith reads the history without the large payloads that omit selects.
func readPastWith(r Reader, a Address, rec *Record, notes history.Notes, omit func(row int64, e history.Event) bool) (*past, error) {
	p, size, total := &past{decisions: make(map[int32]*pastDecision), sizes: make([]historySize, 1), notes: notes, execution: rec.Execution}, 0, historySize{}
	execution := rec.StoredAs()
	h := HistoryReader{Address: a, Execution: execution, Omit: func(e history.Event) bool { return omit(int64(len(p.rows)), e) }}
	err := scanEpisodes(r, a, rec.StoredAs(), 0, rec.Episodes, func(_ int64, data []byte) (bool, error) {
		stored, err := decodeEpisodeRow(data)
		if err != nil {
			return false, err
		}
		filled, err := h.fill(r, stored)
		if err != nil {
			return false, err
		}
		if size += len(data) + filled; size > maxPastBytes {
			return false, fmt.Errorf("%w: its history has more than %d bytes; restart it instead", ErrNotRewindable, maxPastBytes)
		}
		total.add(stored)
		row, events := int64(len(p.rows)), stored.events
		p.rows, p.sizes, p.omits = append(p.rows, events), append(p.sizes, total), p.omits || len(stored.refs) > 0
		for _, e := range events {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				execution = b.ExecutionID
			case *history.ExecutionRewound:
				execution = b.Execution
				if b.Fork != "" {
					p.fork(row, execution)
				}
			case *history.ExecutionCompleted:
				p.end = b
			}
			p.add(e, row, execution)
			if err := p.addNote(e); err != nil {
				return false, err
			}
		}
		for _, ref := range stored.refs {
			if d := p.decisions[events[ref.event].ID]; d != nil {
				d.inputSum = ref.sum
			}
		}
		return true, nil
	})
	p.lacksRewind = rec.HistoryOf != "" && execution != "" && execution != rec.Execution
	if err == nil && (int64(len(p.rows)) != rec.Episodes || p.end == nil) {
		err = fmt.Errorf("found %d episodes, want %d with an end", len(p.rows), rec.Episodes)
	}
	if err != nil {
		return nil, fmt.Errorf("read history of %s: %w", a, err)
	}
	return p, nil
}

// fork gives a fork everything that the other instance waited for when it was copied. Children begin
// anew, so they get other IDs.
func (p *past) fork(row int64, e history.ExecutionID) {
	p.forkedIn = row
	for _, d := range p.decisions {
		d.execution = e
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok && d.isOpen(row) {
			anew := *b
			anew.Instance = history.ChildInstance(e, d.ID)
			d.Body = &anew
		}
	}
}

func (p *past) add(e history.Event, row int64, execution history.ExecutionID) {
	if e.ID != history.NoID {
		p.decisions[e.ID] = &pastDecision{Event: e, row: row, execution: execution, decidedBy: execution, canceledRow: -1, askedRow: -1}
	}
	if of, ok := history.OutcomeOf(e.Body); ok && p.decisions[of] != nil {
		if k := e.Body.Kind(); k != history.KindEntityLockGranted && k != history.KindPlaceGranted { // grants are not given again
			p.decisions[of].outcome, p.decisions[of].outcomeRow, p.decisions[of].endedUnder = &e, row, execution
		}
		p.noteGrace(p.decisions[of].Body, e.Body)
		return
	}
	of := int32(history.NoID)
	switch b := e.Body.(type) {
	case *history.PatchApplied:
		p.hasEdition = p.hasEdition || strings.HasPrefix(b.Patch, patches.Edition)
	case *history.TaskCancelRequested:
		if d := p.decisions[b.TaskID]; d != nil && !d.awaited {
			d.askedRow, d.awaited = row, true
		}
	case *history.TaskCanceled:
		of = b.TaskID
	case *history.TimerCanceled:
		of = b.TimerID
	case *history.EntityOperationCanceled:
		of = b.TaskID
	case *history.EntityUnlockSent:
		of = b.TaskID
	case *history.SubOrchestrationInstanceCanceled:
		if b.Request {
			if d := p.decisions[b.TaskID]; d != nil {
				d.askedRow, d.awaited = row, p.hasEdition
			}
			return
		}
		of = b.TaskID
	}
	if d := p.decisions[of]; d != nil {
		d.canceledRow, d.endedUnder = row, execution
	}
}

// addNote follows the note of an event that was added.
func (p *past) addNote(e history.Event) error {
	d := p.decisions[e.ID]
	if d == nil {
		return nil
	}
	note, err := p.noteOf(e)
	d.clockRead, p.guarded = note.ClockRead, p.guarded || note.Guarded
	p.gaveUp = max(p.gaveUp, note.GaveUp)
	if note.Undo != nil {
		p.addUndo(d, note.Undo)
	}
	if note.Local != nil {
		p.addLocal(d, note.Local)
	}
	return err
}

func (p *past) noteOf(e history.Event) (history.Note, error) {
	if !e.HasNote() {
		e.Extra = p.notes[e.ID]
	}
	return e.Note()
}

// inDecidedOrder returns the decisions in their order.
func (p *past) inDecidedOrder() []*pastDecision {
	return slices.SortedFunc(maps.Values(p.decisions), func(x, y *pastDecision) int { return int(x.ID) - int(y.ID) })
}

// isOpen reports whether the instance waited for the outcome of a decision before an episode.
func (d *pastDecision) isOpen(before int64) bool {
	return d.row < before && (d.outcome == nil || d.outcomeRow >= before) && (d.canceledRow < 0 || d.canceledRow >= before)
}

// isWork reports whether a decision started something that may fail.
func (d *pastDecision) isWork() bool {
	switch b := d.Body.(type) {
	case *history.TaskScheduled, *history.EntityOperationCalled:
		return true
	case *history.SubOrchestrationInstanceCreated:
		return !b.Detached
	}
	return false
}

// againBytes returns how many bytes of an entry it takes to begin again what the decision started, besides
// keys. The inputs of activities stay in the history.
func (d *pastDecision) againBytes() int {
	if b, ok := d.Body.(*history.TaskScheduled); ok {
		return DemandBytes(b)
	}
	return SentBytes(d.Body)
}

// failed reports whether what the decision started must run again. The end of a step that was asked
// to end is what the code wanted.
func (d *pastDecision) failed() bool {
	return d.isWork() && d.outcome != nil && !succeeded(d.outcome.Body) && (d.askedRow < 0 || d.askedRow > d.outcomeRow)
}

// cut returns the first episode that the instance must take again. That is the one in which the first
// failure arrived that still matters. If none does, the code itself has failed, and it takes the last
// episode again.
//
// A failure is settled if the code went on without it: when the code decided what came next, nothing
// else ran, and the error with which it ended does not contain the failure. For example, the code has
// paid in another way. If the instance went back to before that, the customer would pay twice.
func (p *past) cut() int64 {
	if p.wasInterrupted() {
		return int64(len(p.rows) - 1) // the last rewind has chosen the point, from a history that had more
	}
	last := p.gaveUpIn()
	failures, canceled := p.failures()
	settled := p.settled(last)
	if p.failedAtOnce() {
		settled = 0
	}
	first, matters := last, false
	text := ""
	if p.end.Failure != nil {
		text = p.end.Failure.Message
	}
	for _, d := range slices.Backward(failures) {
		message := d.failureText()
		named := message != "" && strings.Contains(text, message)
		if named {
			text = strings.Replace(text, message, "", 1)
		}
		if named || d.endedIn() >= settled {
			first, matters = min(first, p.failedIn(d)), true
		}
	}
	if !matters && len(failures) > 0 && p.undidInVain() {
		first = min(first, p.failedIn(failures[0]))
	}
	first = min(first, p.codecFailedIn(settled, text))
	return max(min(first, canceled), p.forkedIn) // what was before belongs to another instance, too
}

// codecFailedIn returns the first episode, not before from, with a recorded error of the codec that the text names, or
// else the last one. The code would get that error again as long as the history has it.
func (p *past) codecFailedIn(from int64, text string) int64 {
	first := int64(len(p.rows) - 1)
	for row := first; row >= from; row-- {
		for _, e := range p.rows[row] {
			if message := codecs.TextOf(e.Body); message != "" && strings.Contains(text, message) {
				first, text = row, strings.Replace(text, message, "", 1)
			}
		}
	}
	return first
}

// failureText says briefly why the instance has failed. The rest of the history does not tell that any more.
func (p *past) failureText() string {
	if p.end.Failure == nil {
		return ""
	}
	return history.Shorten(p.end.Failure.Text(), 1000)
}

// failures returns the decisions whose outcome was a failure, in the order in which these arrived,
// and the episode in which the instance was asked to end.
func (p *past) failures() (all []*pastDecision, canceled int64) {
	canceled = int64(len(p.rows))
	for row, events := range p.rows {
		for _, e := range events {
			if of, ok := history.OutcomeOf(e.Body); ok && p.decisions[of] != nil && p.decisions[of].failed() {
				all = append(all, p.decisions[of])
			}
			switch e.Body.(type) {
			case *history.LocalTaskRun:
				if d := p.decisions[e.ID]; d.local != nil && d.local.last == d && !d.hasResult() {
					all = append(all, d)
				}
			case *history.ExecutionCancelRequested, *history.ExecutionTerminated:
				canceled = min(canceled, int64(row))
			}
		}
	}
	return all, canceled
}

// settled returns the episode after the last one in which the code went on while nothing ran. It has failed in
// the episode last.
func (p *past) settled(last int64) int64 {
	rows := int64(len(p.rows))
	begin := make([]int, rows+2) // how many more run when the code decides in an episode than in the one before
	for _, d := range p.decisions {
		from, end := d.row+1, rows
		if b, ok := d.Body.(*history.TimerCreated); ok && b.Step != nil && p.hasEdition {
			from = d.row // the code gets the failure only after this grace
		} else if !d.isWork() {
			continue
		}
		switch {
		case d.outcome != nil:
			end = d.outcomeRow
		case d.canceledRow >= 0:
			end = d.canceledRow + 1
		}
		begin[from]++
		begin[max(end, from)]--
	}
	settled, running := int64(0), 0
	for row := range last {
		// A pause without a name only saves the outcome of a local activity. The code has not gone on from it.
		name, paused := history.BeginsLocal(p.rows[row][len(p.rows[row])-1].Body)
		if running += begin[row]; running == 0 && (!paused || name != "") && !p.looksIn(row) {
			settled = row + 1
		}
	}
	return settled
}

// looksIn reports whether an episode has ended with a look. For the code, the next one is a part of it.
func (p *past) looksIn(row int64) bool { return history.Episode{Decided: p.rows[row]}.Look() != "" }

// failedAtOnce reports whether the instance was rewound before, and failed again before anything ran.
// Then it did not help to go back so little.
func (p *past) failedAtOnce() bool {
	rewound, first := false, p.windsDownFrom()
	if p.rewoundIn() > first { // that rewind was for an undo
		return false
	}
	for first > 0 && p.looksIn(first-1) {
		first--
	}
	for _, e := range slices.Concat(p.rows[first:]...) {
		if of, ok := history.OutcomeOf(e.Body); ok && p.decisions[of] != nil && p.decisions[of].failed() {
			return false
		}
		if d := p.decisions[e.ID]; d != nil && d.local != nil && (d.undo != nil || p.isNamed(d.local)) {
			return false
		}
		rewound = rewound || e.Body.Kind() == history.KindExecutionRewound
	}
	return rewound && !p.wasInterrupted()
}

// wasInterrupted reports whether the server has ended the instance after a rewind, before the code had a turn.
func (p *past) wasInterrupted() bool {
	rewound, byServer := p.lacksRewind, false
	for _, e := range p.rows[len(p.rows)-1] {
		switch b := e.Body.(type) {
		case *history.ExecutionRewound:
			rewound = rewound || b.Fork == ""
		case *history.ExecutionCompleted:
			f := b.Failure // with these two, the end stands for a turn that has taken its messages
			replacesTurn := f != nil && (f.Type == history.FailureTooLarge || f.Type == history.FailureStreamFull)
			byServer = e.ID == history.NoID && !replacesTurn || b.Status == history.Terminated
		}
	}
	return rewound && byServer
}

// keptChildren returns the children with generated IDs whose starts the history lacks after a cut. First come
// those that it loses now, then those of earlier rewinds that the code has not started again. starts are the
// decisions of the first ones, which have no fingerprints yet.
func (p *past) keptChildren(cut int64) (lost []history.KeptChild, starts []*pastDecision) {
	var earlier []history.KeptChild
	var self history.ExecutionID // generated IDs come from it, or from the execution of their decision
	unused := make(map[history.InstanceID]bool)
	for row := p.forkedIn; row < int64(len(p.rows)); row++ {
		for _, e := range p.rows[row] {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				self = b.ExecutionID
			case *history.ExecutionRewound:
				if b.Fork != "" {
					self = b.Execution
				}
				earlier = b.Children
				for _, c := range earlier {
					unused[c.Instance] = true
				}
			case *history.SubOrchestrationInstanceCreated:
				execution := p.decisions[e.ID].execution
				// A worker names a child after its action. Extra is set if that has another ID than the decision.
				namedAfterAction := len(e.Extra) > 0 && !e.HasNote() && strings.HasPrefix(string(b.Instance), string(execution)+":")
				generated := unused[b.Instance] || namedAfterAction ||
					b.Instance == history.ChildInstance(self, e.ID) || b.Instance == history.ChildInstance(execution, e.ID)
				if generated && row >= cut {
					lost, starts = append(lost, history.KeptChild{Instance: b.Instance}), append(starts, p.decisions[e.ID])
				}
				delete(unused, b.Instance)
			}
		}
	}
	for _, c := range earlier {
		if unused[c.Instance] {
			lost = append(lost, c)
		}
	}
	return lost, starts
}

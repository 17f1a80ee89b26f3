package host

import (
	"bufio"
	"encoding/json"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/envelope"
)

// guest is the connection to the user's program. It is safe for concurrent use.
//
// When the program is gone, those who wait for it never return. Its death must not become the result of anything.
type guest struct {
	in *bufio.Reader
	// keys open the data of failures. They are set before the first talk, and may be nil.
	keys *envelope.Keys
	// relay, if set, gets the frames in place of out. A [testClock] sets it before the first talk.
	relay func(frame)
	// wake, if set, gives a run a turn that is broken at a line. It is set before the first talk.
	wake func(id history.InstanceID, at string)

	writers atomic.Int32 // that wait for writeMu, or have it
	writeMu sync.Mutex   // guards out
	out     *bufio.Writer

	mu    sync.Mutex // guards the fields below
	talks map[int64]*talk
	last  int64

	lost chan error // gets the first error of either pipe
}

const pipeBufferBytes = 64 << 10

func newGuest(in io.Reader, out io.Writer) *guest {
	return &guest{
		in: bufio.NewReaderSize(in, pipeBufferBytes), out: bufio.NewWriterSize(out, pipeBufferBytes),
		talks: map[int64]*talk{}, lost: make(chan error, 1),
	}
}

// send writes a frame. The last of several senders flushes for all.
func (g *guest) send(f frame) {
	if f.Err != nil && f.Err.Data != nil {
		f.Err = g.readable(*f.Err)
	}
	if g.relay != nil {
		g.relay(f)
		return
	}
	g.writers.Add(1)
	g.writeMu.Lock()
	defer g.writeMu.Unlock()
	err := writeFrame(g.out, &f)
	if g.writers.Add(-1) == 0 && err == nil {
		err = g.out.Flush()
	}
	if err != nil {
		g.lose(err)
	}
}

// readable decrypts the data of a failure. It leaves out data that a Go program has encoded with a codec of its own.
func (g *guest) readable(f failure) *failure {
	if g.keys != nil {
		f.Data = json.RawMessage(g.keys.OpenIfPossible(history.Payload(f.Data)))
	}
	if !json.Valid(f.Data) {
		f.Data = nil
	}
	return &f
}

func (g *guest) lose(err error) {
	select {
	case g.lost <- err:
	default:
	}
}

// route reads frames until the guest is gone. other gets those that belong to no open talk, and must not block.
func (g *guest) route(other func(frame)) {
	for {
		f, err := readFrame(g.in)
		if err != nil {
			g.lose(err)
			return
		}
		if !g.find(f.To).deliver(f) {
			other(f)
		}
	}
}

// find returns an open talk, or nil.
func (g *guest) find(number int64) *talk {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.talks[number]
}

// maxInboxBytes bounds what waits in a talk. Then the host reads nothing more until the talk has taken it. Runs and
// questions take all at once, so only an attempt gets there that writes to a stream and does not wait for the answers.
const maxInboxBytes = 16 << 20

// talk is a conversation: a run, an attempt, a question or a request. One goroutine at a time reads it.
type talk struct {
	guest  *guest
	number int64
	ready  chan struct{} // has a value if inbox may have frames
	// abort, if set, is called for the frame "abort". Only the goroutine of [guest.route] uses the field.
	abort func()
	// onBroken, if set, gets the frame "broken". It must not block.
	onBroken atomic.Pointer[func(frame)]

	mu         sync.Mutex // guards the fields below
	inbox      []frame
	inboxBytes int
	closed     bool
	room       sync.Cond // the inbox was emptied
}

// open begins a talk. A request has its own number; 0 gives the next one of the host.
func (g *guest) open(number int64) *talk {
	g.mu.Lock()
	defer g.mu.Unlock()
	if number == 0 {
		g.last++
		number = g.last
	}
	t := &talk{guest: g, number: number, ready: make(chan struct{}, 1)}
	t.room.L = &t.mu
	g.talks[number] = t
	return t
}

// close ends the talk. [talk.take] still returns what has come before.
func (t *talk) close() {
	t.guest.mu.Lock()
	delete(t.guest.talks, t.number)
	t.guest.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.room.Broadcast()
}

func (t *talk) send(f frame) {
	f.To = t.number
	t.guest.send(f)
}

// deliver returns false if the talk is nil or closed.
func (t *talk) deliver(f frame) bool {
	if t == nil {
		return false
	}
	if f.Op == "abort" && t.abort != nil {
		t.abort()
		return true
	}
	if tell := t.onBroken.Load(); f.Op == "broken" && tell != nil {
		(*tell)(f)
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.inboxBytes > maxInboxBytes && !t.closed {
		t.room.Wait()
	}
	if t.closed {
		return false
	}
	if last := len(t.inbox) - 1; f.Op == "heartbeat" && last >= 0 && t.inbox[last].Op == f.Op { // only the newest counts
		if f.body == nil {
			return true
		}
		t.inbox, t.inboxBytes = t.inbox[:last], t.inboxBytes-t.inbox[last].bytes
	}
	t.inbox, t.inboxBytes = append(t.inbox, f), t.inboxBytes+f.bytes
	chans.Signal(t.ready)
	return true
}

// take returns the frames that have come. Call it after a receive from ready.
func (t *talk) take() (all []frame) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, t.inbox, t.inboxBytes = t.inbox, nil, 0
	t.room.Broadcast()
	return all
}

// exchange sends a fact or a question, and returns what the guest says until it is idle.
func (t *talk) exchange(fact frame) (commands []frame, idle frame) {
	t.send(fact)
	for len(commands) == 0 || commands[len(commands)-1].Op != "idle" {
		<-t.ready
		commands = append(commands, t.take()...)
	}
	idle = commands[len(commands)-1]
	if i := slices.IndexFunc(commands, func(f frame) bool { return f.Invalid != "" }); i >= 0 {
		idle.At, idle.Err = commands[i].At, &failure{Message: commands[i].Invalid, Bug: true}
	}
	return commands[:len(commands)-1], idle
}

// ask is [talk.exchange] in a talk of its own.
func (g *guest) ask(question frame) (commands []frame, idle frame) {
	t := g.open(0)
	defer t.close()
	return t.exchange(question)
}

package host

import (
	"bufio"
	"io"
	"sync"
	"sync/atomic"
)

// guest is the connection to the user's program. It is safe for concurrent use.
//
// When the program is gone, those who wait for it never return. Its death must not become the result of anything.
type guest struct {
	in *bufio.Reader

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
		g.mu.Lock()
		t := g.talks[f.To]
		g.mu.Unlock()
		if t == nil {
			other(f)
		} else {
			t.deliver(f)
		}
	}
}

// talk is a conversation: a run, an attempt, a question or a request. One goroutine at a time reads it.
type talk struct {
	guest  *guest
	number int64
	ready  chan struct{} // has a value if inbox may have frames

	mu    sync.Mutex // guards inbox
	inbox []frame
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
	g.talks[number] = t
	return t
}

func (t *talk) close() {
	t.guest.mu.Lock()
	defer t.guest.mu.Unlock()
	delete(t.guest.talks, t.number)
}

func (t *talk) send(f frame) {
	f.To = t.number
	t.guest.send(f)
}

func (t *talk) deliver(f frame) {
	t.mu.Lock()
	t.inbox = append(t.inbox, f)
	t.mu.Unlock()
	select {
	case t.ready <- struct{}{}:
	default:
	}
}

// take returns the frames that have come. Call it after a receive from ready.
func (t *talk) take() (all []frame) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, t.inbox = t.inbox, nil
	return all
}

// exchange sends a fact or a question, and returns what the guest says until it is idle.
func (t *talk) exchange(fact frame) (commands []frame, idle frame) {
	t.send(fact)
	for len(commands) == 0 || commands[len(commands)-1].Op != "idle" {
		<-t.ready
		commands = append(commands, t.take()...)
	}
	return commands[:len(commands)-1], commands[len(commands)-1]
}

// ask is [talk.exchange] in a talk of its own.
func (g *guest) ask(question frame) (commands []frame, idle frame) {
	t := g.open(0)
	defer t.close()
	return t.exchange(question)
}

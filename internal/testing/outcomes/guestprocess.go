//go:build long

package outcomes

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// guestSettings is the argument of a guest's program.
type guestSettings struct {
	Name      string
	Addresses []string
	Services  string // their URL
	Grace     string
	// Causes has the bit of each code, and that of the text of errors without a code.
	Causes map[string]cause
	// Attempts, ShortLimit, Lag and LongLimit are the constants of the interpreter. The last three are milliseconds.
	Attempts, ShortLimit, Lag, LongLimit int64
}

var causesOfCodes = map[string]cause{
	errRefused.ErrorCode(): refused, errGivenUp.ErrorCode(): refused, errBusy.ErrorCode(): passing, errNoAnswer.ErrorCode(): passing,
	reprise.ErrTimeout.ErrorCode(): timedOut, reprise.ErrCanceled.ErrorCode(): canceled, reprise.ErrTerminated.ErrorCode(): terminated,
	reprise.ErrOutcomeUnknown.ErrorCode(): unknownOutcome, reprise.ErrNotBegun.ErrorCode(): neverBegan,
	"reprise.payload": badPayload, outage: troubled,
}

// guest is one life of a guest's program.
type guest struct {
	cmd   *exec.Cmd
	log   string        // the file with its errors, and the log of its host
	ready chan struct{} // is closed when it is connected
	ended chan struct{} // is closed when it has exited
	err   error         // how it has; it is set before that
	// The mutex of [guests] guards these. A blow is under way, and it is aimed at the host.
	doomed, hostAlone bool
}

func (w *guest) isReady() bool {
	select {
	case <-w.ready:
		return true
	default:
		return false
	}
}

// launch starts the real process of a node or a worker.
func (g *guests) launch(p *process) error {
	n := g.cluster.Node(p.host.name)
	if n == nil {
		return g.launchGuest(p)
	}
	p.stop = func(context.Context) {
		if err := errors.Join(g.cluster.Died(), n.Kill()); err != nil {
			g.t.Error(err)
		}
	}
	if n.Running() {
		return nil
	}
	return n.Start(g.t.Context())
}

func (g *guests) launchGuest(p *process) error {
	w := &guest{log: filepath.Join(g.dir, p.host.name+".log"), ready: make(chan struct{}), ended: make(chan struct{})}
	g.mu.Lock()
	g.programs[p] = w
	life := fmt.Sprintf("/%p", p)
	g.mu.Unlock()
	settings, _ := json.Marshal(guestSettings{p.host.name, g.cluster.APIAddrs(), g.services.URL + life, g.grace.String(), causesOfCodes, // texts and numbers
		attempts, shortLimit.Milliseconds(), lag.Milliseconds(), longLimit.Milliseconds()})
	log, err := os.OpenFile(w.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	w.cmd = g.command(string(settings))
	w.cmd.Stderr = log
	lines, err := w.cmd.StdoutPipe()
	if err == nil {
		err = w.cmd.Start()
	}
	if err != nil {
		return err
	}
	g.exits.Go(func() {
		g.listen(code{g.trial, p}, w, lines)
		w.err = w.cmd.Wait()
		g.mu.Lock()
		defer g.mu.Unlock()
		if close(w.ended); !w.doomed && !p.dead() {
			g.t.Errorf("%s has ended by itself: %v\n%s", p.host.name, w.err, w.lastWords())
		}
	})
	select {
	case <-w.ready:
	case <-w.ended:
		return errors.New("it has never connected")
	case <-time.After(guestPatience):
		return errors.Join(fmt.Errorf("it does not connect\n%s", w.lastWords()), w.cmd.Process.Kill())
	}
	host, err := childOf(w.cmd.Process.Pid)
	if err != nil {
		return errors.Join(err, w.cmd.Process.Kill())
	}
	p.stop = func(ctx context.Context) {
		if err := errors.Join(g.end(ctx, w, host), awaitExit(host)); err != nil {
			g.t.Errorf("end %s: %v\n%s", p.host.name, err, w.lastWords())
		}
	}
	return nil
}

// listen reads the lines with which a guest says that it is ready, has begun a run, or has come to a moment.
func (g *guests) listen(c code, w *guest, lines io.Reader) {
	for scanner := bufio.NewScanner(lines); scanner.Scan(); {
		switch words := strings.Split(scanner.Text(), "\t"); {
		case words[0] == "ready":
			close(w.ready)
		case words[0] == "run" && len(words) == 4: // path, ID and parent
			c.order(words[1]).enrol(reprise.InstanceID(words[2]), &history.ParentInstance{Instance: reprise.InstanceID(words[3])})
		case len(words) == 2 && c.order(words[1]) != nil:
			c.at(Moment(words[0]), words[1])
		case !c.process.dead():
			g.t.Errorf("%s has printed %q", c.process.host.name, scanner.Text())
		}
	}
}

// end stops a guest as planned, or kills it or its host if ctx has ended. A program must fail if its host has died.
func (g *guests) end(ctx context.Context, w *guest, host *os.Process) error {
	g.mu.Lock()
	hostAlone := w.hostAlone
	w.doomed = true
	g.mu.Unlock()
	planned := ctx.Err() == nil
	var err error
	switch {
	case planned:
		err = w.cmd.Process.Signal(syscall.SIGTERM)
	case hostAlone:
		err = host.Kill()
	default:
		err = w.cmd.Process.Kill()
	}
	select {
	case <-w.ended:
	case <-time.After(guestPatience):
		return errors.Join(errors.New("the program runs on"), err, w.cmd.Process.Kill())
	}
	if planned != (w.err == nil) {
		return errors.Join(fmt.Errorf("the stop was planned: %t, and the program has ended with the error %v", planned, w.err), err)
	}
	return err
}

// awaitExit checks that a host does not outlive its program.
func awaitExit(host *os.Process) error {
	for end := time.Now().Add(guestPatience / 6); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if state, _ := statOf(host.Pid); state == "" || state == "Z" {
			return host.Release()
		}
	}
	return errors.Join(errors.New("the host has outlived its program"), host.Kill())
}

// childOf returns the child of a process, on Linux.
func childOf(parent int) (*os.Process, error) {
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if _, of := statOf(pid); of == strconv.Itoa(parent) {
				return os.FindProcess(pid)
			}
		}
	}
	return nil, errors.Join(errors.New("the program has no host"), err)
}

// statOf returns the state and the parent of a process; empty if it is gone.
func statOf(pid int) (state, parent string) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // it is empty then
	if fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])); len(fields) > 1 {
		return fields[0], fields[1]
	}
	return "", ""
}

func (w *guest) lastWords() string {
	text, err := os.ReadFile(w.log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4<<10):])
}

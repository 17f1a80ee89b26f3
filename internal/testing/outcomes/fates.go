//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// maxBlows bounds the fates of a case that hit hosts. They take most of its processor time.
const maxBlows = 4

// delays lie between a moment and its fate: none, parts of a commit, and parts of a wait.
var delays = []time.Duration{0, 300 * time.Millisecond, time.Millisecond, 0, 3 * time.Millisecond, 1500 * time.Millisecond}

// at lets the fates strike that wait for a moment of a step. It takes no simulated time and tells the code nothing,
// so orchestrators and entities may call it.
//
//reprisevet:ignore no decision depends on it
func (c code) at(m Moment, path string) {
	if c.process.dead() {
		return
	}
	o := c.order(path)
	for _, f := range o.due(m, path) {
		switch delay := delays[f.N%len(delays)]; {
		case f.Do == CodecFails || f.Do == CodecOutage:
			o.armCodec(f)
		case delay == 0:
			o.strike(f, path, c.process)
		default:
			o.spawn(func() {
				if pause(o.ctx, delay) {
					o.strike(f, path, c.process)
				}
			})
		}
	}
}

// due returns the fates of a moment, if it has come for the first time.
func (o *order) due(m Moment, path string) []Fate {
	o.mu.Lock()
	defer o.mu.Unlock()
	s, name := o.steps[path], path+" "+string(m)
	if o.come[name] {
		return nil
	}
	o.come[name] = true
	o.met = append(append(o.met, s.Do), s.With...)
	if m == Passed && s.has(Queried) {
		o.beside("query", o.query)
	}
	return slices.DeleteFunc(slices.Clone(s.Fates), func(f Fate) bool { return f.At != m })
}

// strike begins a fate. The process is the one in which its moment came.
func (o *order) strike(f Fate, path string, p *process) {
	root := o.instanceOf(path)
	ask := func(request func() error) {
		o.meet(f.Do)
		o.beside(string(f.Do), request)
	}
	switch f.Do {
	case Cancel:
		ask(func() error { return o.cancel(root) })
	case Terminate:
		ask(func() error { return o.client.Terminate(o.ctx, root, nil) })
	case Suspend, Stall:
		ask(func() error {
			err := o.client.Suspend(o.ctx, root, "")
			if pause(o.ctx, lag); f.Do == Stall {
				pause(o.ctx, longLimit)
			}
			return errors.Join(err, o.client.Resume(o.ctx, root, ""))
		})
	case Read:
		ask(func() (err error) {
			for i := 0; i < 5 && err == nil; i++ {
				_, _, err = client.ReadEntity(o.ctx, o.client, accountOf(o.name))
			}
			return err
		})
	default:
		o.strikeHosts(f, p)
	}
}

// cancel notes when the first cancellation was acknowledged.
func (o *order) cancel(id reprise.InstanceID) error {
	err := client.Cancel(o.ctx, o.client, id)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil && o.canceled.IsZero() {
		o.canceled = time.Now()
	}
	return err
}

// beside makes a request in the background. The judge waits for it.
func (o *order) beside(what string, request func() error) {
	o.spawn(func() {
		o.asking.Add(1)
		defer o.asking.Add(-1)
		o.tolerate(what, request())
	})
}

// purge deletes an instance as soon as it has ended, and keeps its status for the judge.
func (o *order) purge(ctx context.Context, id reprise.InstanceID) error {
	if _, err := o.client.Wait(ctx, id); err != nil {
		return err
	}
	last, err := o.readRun(id)
	if err != nil || !last.Status.Ended() {
		return cmp.Or(err, client.ErrRefused)
	}
	var listed evidence
	if listed.root = id; id == o.currentRoot() {
		if err := o.countDropped(&listed); err != nil {
			return err
		}
	}
	last.moved = listed.moved
	o.mu.Lock()
	o.purged[id] = last
	o.mu.Unlock()
	_, err = o.client.Purge(ctx, id)
	return err
}

func (o *order) strikeHosts(f Fate, p *process) {
	if o.guests != nil {
		o.guests.strike(f, p, o.program.Number)
		return
	}
	if p.dead() || (f.Do == Stop || f.Do == Rolling) && len(o.planned) > 0 || !o.blows.allow(o.program.Number) {
		return
	}
	node := o.nodes[f.N%nodeCount]
	switch f.Do {
	case Crash:
		o.crash(p, Crash)
	case CrashNode:
		o.crash(o.processOf(node), CrashNode)
	case Blackout:
		for _, h := range o.nodes {
			o.crash(o.processOf(h), Blackout)
		}
	case Isolate:
		if o.workers == nil {
			node = p.host
		}
		o.isolate(node, Isolate, downtime)
	case CutOff:
		o.isolate(p.host, CutOff, (longLag+downtime)<<(f.N%2))
	case Stop:
		o.spawn(func() { o.restart(Stop, p.host) })
	case Rolling:
		o.spawn(func() { o.restart(Rolling, o.nodes...) })
	}
}

// blows rations the fates that hit hosts. It is safe for concurrent use.
type blows struct {
	mu   sync.Mutex // guards the fields below
	by   []int      // programs
	last time.Time
}

// allow gives the cluster time to recover from one program's blows before those of another.
func (b *blows) allow(program int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.by) == maxBlows || time.Since(b.last) < downtime/2 && b.by[len(b.by)-1] != program {
		return false
	}
	b.by, b.last = append(b.by, program), time.Now()
	return true
}

func (b *blows) strikers() []int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.by)
}

// codec is JSON with a key service that can fail. It knows the program of a value by the paths in it.
type codec struct{ trial *trial }

var (
	errNoKey     = errors.New("the key service is unavailable for " + secret)
	programInput = regexp.MustCompile(`"(p\d+)[".]`)
)

func (c codec) Encode(v any) ([]byte, error) {
	data, err := reprise.JSON.Encode(v)
	if err != nil {
		return nil, err
	}
	return data, c.askForKey(data)
}

func (c codec) Decode(data []byte, v any) error {
	if err := c.askForKey(data); err != nil {
		return err
	}
	return reprise.JSON.Decode(data, v)
}

func (c codec) askForKey(data []byte) error {
	if m := programInput.FindSubmatch(data); m != nil {
		return c.trial.orders[string(m[1])].askForKey()
	}
	return nil
}

// keyService is the state of a program's fate for the codec. A program has one: two errors in a row may be final.
type keyService struct {
	fate  Feature
	calls int // until it strikes
	until time.Time
}

func (o *order) armCodec(f Fate) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.keys.fate == "" {
		o.keys = keyService{fate: f.Do, calls: f.N + 1}
	}
}

func (o *order) askForKey() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.keys.calls--; o.keys.calls == 0 {
		o.met, o.notes = append(o.met, o.keys.fate), append(o.notes, note{time.Now(), string(o.keys.fate)})
		if o.keys.fate == CodecFails {
			return errNoKey
		}
		o.keys.until = time.Now().Add(longLimit)
	}
	if time.Now().Before(o.keys.until) {
		return reprise.Transient(errNoKey)
	}
	return nil
}

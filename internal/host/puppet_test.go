package host

import (
	"bufio"
	"encoding/json"
	"io"
	"iter"
	"sync/atomic"
	"testing"
)

// puppet is a guest for the tests of runs. Its tasks are coroutines, which take turns as async functions do.
type puppet struct {
	code  puppetCode
	out   *bufio.Writer
	runs  map[int64]*puppetRun
	alive atomic.Int32 // runs that were not dropped
}

type puppetCode func(p puppetBlock) (json.RawMessage, *failure)

// unfitValue fits no type of a puppet.
const unfitValue = `"unfit"`

// startPuppet returns the host's end of a puppet that runs code for each orchestrator.
func startPuppet(t testing.TB, code puppetCode) (*guest, *puppet) {
	facts, toGuest := io.Pipe()
	commands, toHost := io.Pipe()
	g := newGuest(commands, toGuest)
	p := &puppet{code: code, out: bufio.NewWriter(toHost), runs: map[int64]*puppetRun{}}
	go g.route(func(f frame) { t.Errorf("a frame belongs to no talk: %+v", f) })
	go func() {
		for in := bufio.NewReader(facts); ; {
			f, err := readFrame(in)
			if err != nil {
				return
			}
			p.take(f)
		}
	}()
	t.Cleanup(func() {
		toGuest.Close()
		toHost.Close()
	})
	return g, p
}

func (p *puppet) take(f frame) {
	r, idle := p.runs[f.To], frame{Op: "idle", To: f.To}
	if f.Op == "run" {
		r = &puppetRun{puppet: p, number: f.To, resumes: map[int]func(frame){}, functions: map[int]puppetCode{}}
		p.runs[f.To] = r
		p.alive.Add(1)
	}
	switch {
	case f.Op == "drop":
		for _, stop := range r.stops {
			stop()
		}
		delete(p.runs, f.To)
		p.alive.Add(-1)
		return
	case string(f.body) == unfitValue:
		idle.Err = &failure{Message: "it is no number", Unfit: true}
	case f.Op == "run":
		r.enter(0, p.code, f.body)
	case f.Op == "enter":
		r.enter(f.ID, r.functions[f.ID], nil)
	case f.Op == "resume":
		r.resumes[f.ID](f)
	case f.Op == "handle":
		idle.body, idle.Err = r.functions[f.ID](puppetBlock{r, 0, f.body})
	case f.Op == "item":
		r.functions[f.ID](puppetBlock{r, 0, jsonText(f.Index)})
		idle.ID = r.last
	}
	for r != nil && len(r.ready) > 0 {
		task := r.ready[0]
		r.ready = r.ready[1:]
		task()
	}
	_ = writeFrame(p.out, &idle) // it fails only after the end of the test
	_ = p.out.Flush()
}

type puppetRun struct {
	*puppet
	number    int64
	last      int
	resumes   map[int]func(frame)
	functions map[int]puppetCode
	ready     []func()
	stops     []func()
	// suspend lets the running task wait. It gets the function that makes the task ready again.
	suspend func(register func(wake func()))
}

type taskDropped struct{}

func (r *puppetRun) spawn(fn func()) {
	var run func()
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if v := recover(); v != nil && v != (taskDropped{}) {
				panic(v)
			}
		}()
		var suspend func(func(func()))
		suspend = func(register func(wake func())) {
			register(func() { r.ready = append(r.ready, run) })
			if !yield(struct{}{}) {
				panic(taskDropped{})
			}
			r.suspend = suspend
		}
		r.suspend = suspend
		fn()
	})
	run = func() { next() }
	r.ready, r.stops = append(r.ready, run), append(r.stops, stop)
}

func (r *puppetRun) enter(id int, code puppetCode, input json.RawMessage) {
	r.spawn(func() {
		b := puppetBlock{r, id, input}
		output, err := code(b)
		b.do(frame{Op: "return", Err: err, body: output})
	})
}

// puppetBlock is what the code of a puppet gets.
type puppetBlock struct {
	*puppetRun
	id    int
	input json.RawMessage
}

// do sends a command, and returns its number.
func (b puppetBlock) do(c frame) int {
	b.last++
	c.To, c.ID, c.In = b.number, b.last, b.id
	_ = writeFrame(b.out, &c)
	return c.ID
}

// with sends a command that has a function.
func (b puppetBlock) with(c frame, fn puppetCode) {
	b.functions[b.do(c)] = fn
}

func (b puppetBlock) wait(c frame) (json.RawMessage, *failure) {
	var answer frame
	id := b.do(c)
	b.suspend(func(wake func()) { b.resumes[id] = func(f frame) { answer = f; wake() } })
	return answer.body, answer.Err
}

// waitWith is wait for a command that has a function.
func (b puppetBlock) waitWith(c frame, fn puppetCode) (json.RawMessage, *failure) {
	b.functions[b.last+1] = fn
	return b.wait(c)
}

func (b puppetBlock) await(future int) (json.RawMessage, *failure) {
	return b.wait(frame{Op: "await", Of: []int{future}})
}

func (b puppetBlock) start(activity string, in json.RawMessage) int {
	return b.do(frame{Op: "start", Target: activityTarget(activity), body: in})
}

func (b puppetBlock) call(activity string, in json.RawMessage) (json.RawMessage, *failure) {
	return b.await(b.start(activity, in))
}

func (b puppetBlock) timer(d string) int    { return b.do(frame{Op: "timer", Duration: jsonText(d)}) }
func (b puppetBlock) event(name string) int { return b.do(frame{Op: "event", Name: name}) }

// gather is Promise.all: it ends with the first failure, or when all have succeeded.
func (b puppetBlock) gather(tasks ...puppetCode) (first *failure) {
	left := len(tasks)
	b.suspend(func(wake func()) {
		for _, task := range tasks {
			b.spawn(func() {
				_, err := task(b)
				if left--; first == nil && (err != nil || left == 0) {
					first = err
					wake()
				}
			})
		}
	})
	return first
}

func activityTarget(name string) *target { return &target{Kind: "activity", Name: name} }

func jsonText(v any) json.RawMessage { return must(json.Marshal(v)) }

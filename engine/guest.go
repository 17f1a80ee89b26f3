package engine

import (
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Guest is for a program that only carries out the commands of code in another language. The Go stack says nothing
// about that code, so the program tells the engine where it is.
type Guest struct {
	x *Execution
	// name is that of the orchestrator. It is empty for a program in Go.
	name    string
	onClose func()
	// bug is that of [Guest.Watch], or nil.
	bug func() *GuestBug
}

// GuestBug is a bug of a [Guest] that no step has shown.
type GuestBug struct {
	Source
	Message string
}

// Source is a place in the code of a [Guest].
type Source struct {
	At    string // "path/file.ts:12"; it may be empty
	Doing string // what the code has called there
	Stack string // only for a panic
}

// Site returns At without its directories.
func (s Source) Site() string { return s.At[strings.LastIndexAny(s.At, `/\`)+1:] }

// Guest returns the part of the execution that knows code in another language.
func (h *Handle) Guest() *Guest { return &h.x.guest }

// Begin says that the program stands for such code. [Execution.Close] calls onClose, which must not block, and may be nil.
func (g *Guest) Begin(onClose func()) { g.name, g.onClose = g.x.started.Name, onClose }

// MoveTo says where the running coroutine is from now on, and returns where it was.
func (g *Guest) MoveTo(s Source) (before Source) {
	before, g.x.current.source = g.x.current.source, s
	return before
}

// Watch sets a function that each episode calls at its beginning and at its end. A bug parks the execution.
func (g *Guest) Watch(bug func() *GuestBug) { g.bug = bug }

// broken returns what the function of [Guest.Watch] reports, or nil.
func (g *Guest) broken() *ParkedPanic {
	if g.bug == nil {
		return nil
	}
	bug := g.bug()
	if bug == nil {
		return nil
	}
	f := (&history.Failure{Type: history.FailurePanic, Message: bug.Message, Stack: g.stackOf(bug.Source)}).Bounded()
	if g.x.onPanic != nil {
		f = g.x.onPanic(f)
	}
	return &ParkedPanic{Failure: f, Site: bug.Site(), hasValue: true}
}

func (g *Guest) parkIfBroken() {
	if p := g.broken(); p != nil {
		g.x.fail(p)
	}
}

func (g *Guest) close() {
	if onClose := g.onClose; onClose != nil {
		g.onClose = nil
		onClose()
	}
}

// siteOr returns the source line ("file.ts:12") of the running coroutine. For a program in Go, inGo finds it.
func (g *Guest) siteOr(inGo func() string) string {
	if g.name == "" {
		return inGo()
	}
	return g.x.current.source.Site()
}

// panicStack is [PanicStack] for code in any language.
func (g *Guest) panicStack() string {
	if g.name == "" {
		return PanicStack()
	}
	return g.stackOf(g.x.current.source)
}

func (g *Guest) stackOf(s Source) string {
	if s.Stack == "" && s.At != "" {
		return g.name + "\n\t" + s.At + "\n"
	}
	return s.Stack
}

// describe is [waitingHere] for code in any language.
func (g *Guest) describe(c *coroutine) history.Coroutine {
	if g.name == "" {
		return waitingHere()
	}
	described := history.Coroutine{Count: 1, WaitsIn: c.source.Doing}
	if i := strings.LastIndexByte(c.source.At, ':'); i > 0 {
		line, _ := strconv.Atoi(c.source.At[i+1:]) // 0: the line is unknown
		described.Frames = []history.Frame{{Function: g.name, File: c.source.At[:i], Line: line}}
	}
	return described
}

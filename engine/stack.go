package engine

import (
	"fmt"
	"reflect"
	"runtime"
	"strconv"
	"strings"
)

// CallUser calls fn, which calls user code. It marks the stack: what [PanicStack] returns
// ends at the innermost mark. All user code must run below a mark, and only this package
// and the one at the module root may set marks: the frames of others would be taken for
// the user's.
//
//go:noinline
func CallUser(fn func()) { fn() }

var (
	// mark is where the code of CallUser begins.
	mark = reflect.ValueOf(CallUser).Pointer()
	// ownPackages are this package and the one at the module root, in which
	// orchestrations are written. Function names begin with them.
	ownPackages = func() [2]string {
		engine := strings.TrimSuffix(runtime.FuncForPC(mark).Name(), "CallUser")
		return [2]string{engine, strings.TrimSuffix(engine, "/engine.") + "."}
	}()
)

// isMark reports whether the frame is one of CallUser. Functions that the compiler inlined
// into CallUser have the same entry, but no Func.
func isMark(f runtime.Frame) bool { return f.Entry == mark && f.Func != nil }

// isUsers reports whether the frame may belong to user code: it is neither ours nor the
// runtime's. The tests of this package play the user.
func isUsers(f runtime.Frame) bool {
	if strings.HasSuffix(f.File, "_test.go") {
		return true
	}
	for _, own := range ownPackages {
		if strings.HasPrefix(f.Function, own) {
			return false
		}
	}
	return !strings.HasPrefix(f.Function, "runtime.") && !strings.HasPrefix(f.Function, "iter.")
}

// PanicStack returns the stack of a panic: a function and a source line for each frame,
// innermost first. Call it in the deferred function that recovers.
//
// The stack ends where user code begins, and shows none of our functions but those that
// user code called last. It has no addresses, so it is the same on every replay and on
// every node that runs the same program.
func PanicStack() string {
	var stack strings.Builder
	panicking, reachedUser := false, false
	frames(func(f runtime.Frame) bool {
		switch {
		case panicking && isMark(f):
			return false
		case f.Function == "runtime.gopanic":
			if panicking = true; !reachedUser { // our deferred functions only raise an earlier panic again
				stack.Reset()
			}
		case strings.HasPrefix(f.Function, "runtime."):
		case !panicking: // the deferred function that recovers
		case isUsers(f):
			reachedUser = true
			writeFrame(&stack, f)
		case !reachedUser:
			writeFrame(&stack, f)
		}
		return true
	})
	return stack.String()
}

// Panics returns how many panics run deferred functions on the calling goroutine, below
// which the caller is. A recovered panic counts until that deferred function returns.
func Panics() int {
	n := 0
	frames(func(f runtime.Frame) bool {
		if f.Function == "runtime.gopanic" {
			n++
		}
		return !isMark(f)
	})
	return n
}

// InProgram reports whether the program itself has called into this module: not a function
// that it called, and not a coroutine.
func (h *Handle) InProgram() bool {
	users := 0
	frames(func(f runtime.Frame) bool {
		if isUsers(f) {
			users++
		}
		return users <= 1 && !isMark(f)
	})
	return users == 1 && h.x.current == &h.x.main
}

// callSite returns the source line ("file.go:12") of the user code that called into the
// engine. It is empty if no user code did.
func callSite() string {
	site := ""
	frames(func(f runtime.Frame) bool {
		if !isUsers(f) {
			return true
		}
		site = siteOf(f)
		return false
	})
	return site
}

func siteOf(f runtime.Frame) string {
	return f.File[strings.LastIndexByte(f.File, '/')+1:] + ":" + strconv.Itoa(f.Line)
}

// callerStack returns the user's part of the calling goroutine's stack, and whether the
// goroutine runs below a mark: then a panic is recovered.
func callerStack() (stack string, marked bool) {
	var users strings.Builder
	frames(func(f runtime.Frame) bool {
		if marked = isMark(f); isUsers(f) {
			writeFrame(&users, f)
		}
		return !marked
	})
	return users.String(), marked
}

func writeFrame(stack *strings.Builder, f runtime.Frame) {
	fmt.Fprintf(stack, "%s\n\t%s:%d\n", f.Function, f.File, f.Line)
}

// frames calls visit for each frame of the calling goroutine, innermost first, until visit
// returns false. It visits at most 128.
func frames(visit func(runtime.Frame) bool) {
	pcs := make([]uintptr, 128)
	pcs = pcs[:runtime.Callers(2, pcs)]
	if len(pcs) == 0 {
		return
	}
	fs := runtime.CallersFrames(pcs)
	for {
		f, more := fs.Next()
		if !visit(f) || !more {
			return
		}
	}
}

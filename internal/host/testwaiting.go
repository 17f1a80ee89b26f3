package host

// waiting knows from the frames who waits for whom in a test. It has no clock.
type waiting struct {
	owed     map[int64]int // facts and questions without an answer, by their talk
	attempts map[int64]int // that run, with the number of their writes without an answer
	requests map[int64]openRequest

	stopping bool // the test has ended, and waits for the reply to serve
	pinged   bool
	pongs    int // since the test has last had news, or said something
}

type openRequest struct {
	attempt    int64 // 0: the test has sent it
	serve      bool
	guestsTurn bool // the host has answered in part
}

// verdict is what the clock of a test does next.
type verdict int

const (
	hold            verdict = iota // the guest computes, or the test does not wait
	holdForAttempts                // only attempts keep time from jumping
	ping
	jump
)

func newWaiting() waiting {
	return waiting{owed: map[int64]int{}, attempts: map[int64]int{}, requests: map[int64]openRequest{}}
}

func (w *waiting) hostSaid(f frame) {
	_, isAttempt := w.attempts[f.To]
	switch r, isRequest := w.requests[f.To]; {
	case isRequest && f.Op == "reply":
		delete(w.requests, f.To)
	case isRequest:
		r.guestsTurn = true
		w.requests[f.To] = r
	case f.Op == "attempt":
		w.attempts[f.To] = 0
	case isAttempt && f.Op == "resume":
		w.attempts[f.To]--
	case isAttempt, f.To <= 0:
	case f.Op == "drop":
		delete(w.owed, f.To)
		return
	case f.Op == "abort", f.Op == "stopping": // the attempt has just returned
	case f.Op == "resume" && f.Now == 0: // the same; a fact has the time
	default:
		w.owed[f.To]++
		return
	}
	w.pongs = 0
}

func (w *waiting) guestSaid(f frame) {
	_, isAttempt := w.attempts[f.To]
	switch r, isRequest := w.requests[f.To]; {
	case f.Op == "pong":
		w.pinged = false
		w.pongs++
		return
	case f.Op == "request":
		w.requests[f.To] = openRequest{attempt: f.Attempt, serve: f.Name == "serve"}
		w.stopping = f.Name == "stop" || w.stopping && f.Name != "serve"
	case isRequest && r.serve: // a test waits for its start, but for its end only after a stop
		w.stopping = w.stopping || f.Op == "abort"
	case isRequest:
		r.guestsTurn = false
		w.requests[f.To] = r
	case isAttempt && f.Op == "return":
		delete(w.attempts, f.To)
	case isAttempt && f.Op == "write":
		w.attempts[f.To]++
	case !isAttempt && f.To > 0: // a step of a run, which the test does not notice
		if f.Op == "idle" {
			if w.owed[f.To]--; w.owed[f.To] <= 0 {
				delete(w.owed, f.To)
			}
		}
		return
	}
	w.pongs = 0
}

// next says what to do now. After [ping], the caller must send one.
func (w *waiting) next() verdict {
	waits := map[int64]bool{} // by attempt
	for _, r := range w.requests {
		waits[r.attempt] = waits[r.attempt] || !r.guestsTurn
		if r.serve && w.stopping && len(w.owed) == 0 { // attempts get no grace
			return jump
		}
	}
	if len(w.owed) > 0 || w.pinged || !waits[0] {
		return hold
	}
	for attempt, writes := range w.attempts {
		if writes == 0 && !waits[attempt] {
			return holdForAttempts
		}
	}
	if w.pongs < settlingPings {
		w.pinged = true
		return ping
	}
	return jump
}

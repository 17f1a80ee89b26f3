package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/parse"
)

// The texts about queues and limiters are the same wherever people read them.

// String returns the form that [ParseQuota] reads: "20/1s", or "none" for the zero value.
func (q Quota) String() string {
	if q == (Quota{}) {
		return "none"
	}
	return fmt.Sprintf("%d/%s", q.Amount, windowText(q.Window))
}

// windowText returns an exact duration without parts that are zero at its end.
func windowText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d > 0 && d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d > 0 && d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d > 0 && d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return d.String()
}

// ParseQuota reads an amount and a window, such as "20/1s", "20/s" or "5000/12h". "none" is the zero value.
func ParseQuota(text string) (Quota, error) {
	if strings.EqualFold(strings.TrimSpace(text), "none") {
		return Quota{}, nil
	}
	amount, window, ok := strings.Cut(text, "/")
	if window = strings.TrimSpace(window); !ok || window == "" {
		return Quota{}, fmt.Errorf(`want an amount and a window such as 20/1s or 5000/12h, or "none"; got %.40q`, text)
	}
	if len(window) == 1 && strings.Contains("smhd", window) {
		window = "1" + window
	}
	var q Quota
	var err error
	if q.Amount, err = parse.Int[int64](amount); err != nil {
		return Quota{}, fmt.Errorf("the amount of %.40q: %w", text, err)
	}
	if q.Window, err = parse.Duration(window); err != nil {
		return Quota{}, fmt.Errorf("the window of %.40q: %w", text, err)
	}
	if q.Amount == 0 { // a person may mean "no limit" or "no calls"
		return Quota{}, fmt.Errorf(`the amount of %.40q is 0; use "none" for no limit, or hold the limiter to allow nothing`, text)
	}
	return q, q.Validate()
}

// String returns the rates for people: "20 calls in 1s, 400000 units in 1m".
func (r Rates) String() string {
	var parts []string
	if r.Calls != (Quota{}) {
		parts = append(parts, amountOf(r.Calls.Amount, "call")+" in "+windowText(r.Calls.Window))
	}
	if r.Burst > 0 {
		parts = append(parts, fmt.Sprintf("bursts of %d", r.Burst))
	}
	if r.Units != (Quota{}) {
		parts = append(parts, amountOf(r.Units.Amount, "unit")+" in "+windowText(r.Units.Window))
	}
	if len(parts) == 0 {
		return "no limit"
	}
	return strings.Join(parts, ", ")
}

func amountOf(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// String returns text that continues "the limiter is".
func (h Hold) String() string {
	if h.Until.IsZero() {
		return "closed until it is opened, " + h.Origin()
	}
	return fmt.Sprintf("closed until %s, %s", shortTime(h.Until), h.Origin())
}

// Origin says who has asked for the hold, and why: `after "status 429" in run-9`.
func (h Hold) Origin() string {
	switch {
	case h.Instance != "" && h.Reason != "":
		return fmt.Sprintf("after %q in %s", h.Reason, h.Instance)
	case h.Instance != "":
		return "after an error in " + string(h.Instance)
	case h.Reason != "":
		return fmt.Sprintf("by an operator: %q", h.Reason)
	}
	return "by an operator"
}

// String returns a clause that says why there is no permit.
func (w LimiterWait) String() string {
	limiter := fmt.Sprintf("limiter %q%s", w.Limiter, forKey(w.Key))
	switch {
	case w.Hold != nil:
		return fmt.Sprintf("%s is %v", limiter, *w.Hold)
	case w.Rates == Rates{}:
		return limiter + " has not answered yet"
	}
	return fmt.Sprintf("%s allows %v", limiter, w.Rates)
}

func forKey(key string) string {
	if key == "" {
		return ""
	}
	return fmt.Sprintf(" for %q", key)
}

// Position returns what is known of the position in a queue. It is the zero value if nothing is.
func (c Cause) Position() QueuePosition {
	if c.Queue == nil {
		return QueuePosition{}
	}
	return *c.Queue
}

// Rank returns "number 4", "number 4 with priority 10" or "at least number 1000"; empty if the number is not known.
func (p QueuePosition) Rank() string {
	if p.Number == 0 {
		return ""
	}
	rank := fmt.Sprintf("number %d", p.Number)
	if p.AtLeast {
		rank = "at least " + rank
	}
	if p.Priority != 0 {
		rank += fmt.Sprintf(" with priority %d", p.Priority)
	}
	return rank
}

// QueueObstacle returns a clause that says why a queue grants no place; empty if that is not known.
func (c Cause) QueueObstacle() string {
	taken := "all places of %s are taken"
	if limit, holders := c.Position().Limit, len(c.Position().Holders); limit > 0 && holders > limit {
		taken = fmt.Sprintf("the limit of %%s is now %d, and at least %d places are taken", limit, holders)
	} else if limit == 1 {
		taken = "the only place of %s is taken"
	} else if limit > 1 {
		taken = fmt.Sprintf("all %d places of %%s are taken", limit)
	}
	switch c.State {
	case QueueKeyFull:
		return fmt.Sprintf(taken, "its key")
	case QueueAllFull:
		return fmt.Sprintf(taken, "the queue")
	case QueueRunEnding:
		of := "an earlier run"
		if holders := c.Position().Holders; len(holders) > 0 {
			of = string(holders[0])
		}
		ending := fmt.Sprintf("an activity of %s is still ending", of)
		if c.Reason != "" {
			ending = c.Reason
		}
		return fmt.Sprintf("%s; the queue waits at most %v for that", ending, QueueGrace)
	case QueueKeyUnknown:
		return "no worker has computed its key yet"
	case QueueBehindUnknown:
		if holders := c.Position().Holders; len(holders) > 0 {
			return fmt.Sprintf("%s was started earlier, and no worker has computed its key yet", holders[0])
		}
		return "the queue waits until all partitions have reported their earlier starts"
	case QueueKeyPaused:
		return "an operator has paused its key"
	case QueuePaused:
		return "an operator has paused the queue"
	case QueueUndeclared:
		return "neither code nor an operator has declared the queue"
	}
	return c.Reason
}

// place is the text of a cause of the kind [WaitsForQueue].
func (c Cause) place() string {
	text := fmt.Sprintf("a place in queue %q%s", c.Target, forKey(c.Position().Key))
	if rank := c.Position().Rank(); rank != "" {
		text += ", as " + rank
	}
	if obstacle := c.QueueObstacle(); obstacle != "" {
		text += ": " + obstacle
	}
	return text
}

package calls

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/fields"
)

const (
	// A check of an input uses up checkPause, and checkPausePerByte for each byte: some thousand times what it takes.
	// An activity may use up checkBurst in advance.
	checkPause, checkPausePerByte, checkBurst = 10 * time.Millisecond, 50 * time.Microsecond, time.Second
	// dropShown is how long a drop is shown. The log has maxDrops names, each with maxDropped instances.
	dropShown            = 24 * time.Hour
	maxDrops, maxDropped = 32, 100
)

// dropLog has the activities and children that have run without a part of their input.
type dropLog struct {
	mu  sync.Mutex // guards all
	all map[history.Work]*drop
}

// drop is stored.
type drop struct {
	local.Drop
	Last      time.Time
	Instances map[history.InstanceID]bool
}

func (d *drop) work() history.Work { return history.Work{Hub: d.Hub, Kind: d.Kind, Name: d.Name} }

// checkDrop notes if the code that has got an attempt drops a field of its input. Under load it checks a sample.
// Only a program of release 0.6 can do that; see [history.Inputs].Checked.
func (r *Router) checkDrop(c *call, got binder, task *contract.ActivityTask) {
	if got.Inputs.Checked {
		return
	}
	ofCaller := ""
	if c.caller != nil {
		ofCaller = c.caller.Inputs.Activities[task.Name]
	}
	if got.input == "" && c.caller != nil && got.Release == c.caller.Release {
		return
	}
	if got.input == "" { // a caller that does not bind the activity may send any of the known types
		for _, b := range c.binders {
			ofCaller = cmp.Or(ofCaller, b.input)
		}
	}
	d := local.Drop{Hub: task.Attempt.Hub, Kind: history.ActivityWork, Name: task.Name, Release: got.Release, Example: task.Attempt.Instance}
	r.check(d, &c.checks, got.input, got.read, ofCaller, task.Input)
}

// check notes d if code drops a field of an input. own and ofCaller describe the two types; empty: not known.
func (r *Router) check(d local.Drop, checks *allowance, own string, read func() fields.Value, ofCaller string, input history.Payload) {
	if d.Unsure = own == "" && fields.MayDrop(ofCaller); d.Unsure {
		r.note(d)
	}
	if own == ofCaller || !fields.MayDrop(own) || !checks.take(len(input)) {
		return
	}
	sent := fields.Read(input)
	if !sent.Known() {
		sent = fields.Read(ofCaller)
	}
	if fit, field := read().Takes(sent); fit == fields.Drops {
		d.Field = strings.ToValidUTF8(history.Shorten(field, 128), "?")
		r.note(d)
	}
}

func (r *Router) note(d local.Drop) {
	d.First = time.Now()
	isNew, changed := r.drops.add(d)
	if isNew {
		r.cfg.Log.Warn("a call went to a release of your code that drops a part of its input", "taskhub", string(d.Hub), d.Kind.String(), d.Name,
			"field", d.Field, "release", d.Release, "instance", string(d.Example), "certain", !d.Unsure)
	}
	if changed {
		r.saveSoon()
	}
}

// allowance keeps checks cheap. It is the time up to which they are used up.
type allowance struct{ used atomic.Int64 }

// take reports whether an input may be checked. Leaders that race for a check may both get it.
func (a *allowance) take(sizeBytes int) bool {
	now := time.Now().UnixNano()
	used := max(a.used.Load(), now)
	if used-now > int64(checkBurst) {
		return false
	}
	a.used.Store(used + int64(checkPause+time.Duration(min(sizeBytes, fields.MaxReadBytes))*checkPausePerByte))
	return true
}

// add reports whether the name is new in the log, and whether the log should be stored again. In a full log it
// replaces the name that has been quiet longest.
func (l *dropLog) add(d local.Drop) (isNew, changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fresh := &drop{Drop: d}
	known := l.all[fresh.work()]
	if isNew = known == nil || time.Since(known.Last) >= dropShown || known.Unsure && !d.Unsure; isNew {
		known, fresh.Instances = fresh, make(map[history.InstanceID]bool)
		if delete(l.all, known.work()); len(l.all) >= maxDrops {
			delete(l.all, slices.MinFunc(slices.Collect(maps.Values(l.all)), func(a, b *drop) int { return a.Last.Compare(b.Last) }).work())
		}
		l.all[known.work()] = known
	}
	if known.Unsure != d.Unsure {
		return false, false
	}
	if len(known.Instances) < maxDropped {
		known.Instances[d.Example] = true
	}
	if changed = known.Count != int64(len(known.Instances)) || d.First.Sub(known.Last) >= time.Minute; changed {
		known.Last, known.Count = d.First, int64(len(known.Instances))
	}
	return isNew, changed
}

// Drops returns what the leaders on this node have seen dropped lately.
func (r *Router) Drops() (all []local.Drop) {
	r.drops.mu.Lock()
	defer r.drops.mu.Unlock()
	for _, d := range r.drops.all {
		if time.Since(d.Last) < dropShown {
			all = append(all, d.Drop)
		}
	}
	return all
}

// Troubles returns a group for each activity and child of a task hub among the drops of all nodes.
func Troubles(hub history.TaskHub, drops []local.Drop) (all []history.Trouble) {
	slices.SortFunc(drops, func(a, b local.Drop) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.First.Compare(b.First), cmp.Compare(a.Example, b.Example))
	})
	groups := make(map[local.Drop]int)
	for _, d := range drops {
		if d.Hub != hub {
			continue
		}
		group := local.Drop{Kind: d.Kind, Name: d.Name, Unsure: d.Unsure}
		if i, known := groups[group]; known {
			all[i].Count += d.Count
		} else {
			groups[group], all = len(all), append(all, troubleOf(d))
		}
	}
	return all
}

func troubleOf(d local.Drop) history.Trouble {
	has, cause := "has", "does not know the input, and no release that does"
	switch {
	case d.Unsure:
		has, cause = "may have", "does not tell its input type, and no release that keeps the input"
	case d.Field != "":
		cause = fmt.Sprintf("does not know the field %q, and no release that does", d.Field)
	}
	return history.Trouble{
		Kind: history.TroubleDropped, Title: fmt.Sprintf("%s %q %s run without a part of its input", d.Kind, d.Name, has), Name: d.Name,
		Detail:  fmt.Sprintf("Release %s %s could take the call. Deploy one, and check the effects of such calls.", cmp.Or(d.Release, "unknown"), cause),
		AtLeast: true, Count: d.Count, Oldest: d.First, Example: d.Example,
	}
}

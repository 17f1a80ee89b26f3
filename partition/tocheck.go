package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An instance with steps to check has a row in [TableWaits], also while it moves and after its end. The target of that
// wait is the day on which a step was named last.

// A run with steps to check may be all that tells of a payment in doubt. So if its code cleans up, only a person
// deletes them: retention passes over the run, and a run that replaces it inherits them. See [Record.KeptForCheck] and
// [DismissChecks].

// checks are the steps of an instance that concern a person. Copies of a record share
// them, so they are never changed in place.
type checks struct {
	// earlier are from before the instance continued as new, or was restarted or rewound.
	earlier []history.StepToCheck
	// named and inForce are the ToCheck and InForce of the last [history.Episode] of the code. A forced end adds to
	// inForce; see [ListOpenActivities].
	named, inForce []history.StepToCheck
	// dismissed are steps that the code still names, and that a person has checked.
	dismissed []history.StepToCheck
	lastNamed time.Time
	listedDay string // the target of the row; empty: there is none
	// kept is set by a turn of code that cleans up. [Record.CleansUp] would not do: the next execution may end before
	// its first turn, or run on other code.
	kept bool
	// rewound are those that the code has forgotten in a rewind, until it gets their outcomes again.
	rewound []rewoundCheck
}

// rewoundCheck is such a step. An item that only counts stays as long as any other.
type rewoundCheck struct {
	step *history.StepToCheck
	name string
	// id is the decision that awaits the outcome if the step is claimed, and otherwise the number of its mark.
	id      int32
	claimed bool
}

func (x *rewoundCheck) fields(c *pack.Codec) {
	c.Array(4)
	rows.ValueField(c, &x.step)
	pack.Text(c, &x.name)
	pack.Number(c, &x.id)
	c.Bool(&x.claimed)
}

func checksField(c *pack.Codec, v **checks) {
	rows.NestedField(c, *v != nil, pack.Count(5, (*v).value().kept, len((*v).value().rewound) > 0, len((*v).value().dismissed) > 0), func() {
		x := rows.OrNew(v)
		rows.ValuesField(c, &x.earlier)
		rows.ValuesField(c, &x.named)
		rows.ValuesField(c, &x.inForce)
		c.Time(&x.lastNamed)
		pack.Text(c, &x.listedDay)
		c.Bool(&x.kept)
		rows.ItemsField(c, &x.rewound, (*rewoundCheck).fields)
		rows.ValuesField(c, &x.dismissed)
	}, 6, 7, 8)
}

// value returns a copy. c may be nil.
func (c *checks) value() checks {
	if c == nil {
		return checks{}
	}
	return *c
}

// ToCheck returns the steps that a person must check. A last item counts those that are not listed.
func (r *Record) ToCheck() []history.StepToCheck {
	if r.checks == nil || r.Status.Ended() {
		return r.ToCheckAtEnd()
	}
	return joinSteps(r.checks.earlier, r.checks.rewoundSteps(), r.checks.named)
}

// ToCheckAtEnd is [Record.ToCheck] with the steps of sagas that stay if the instance is ended without its code.
func (r *Record) ToCheckAtEnd() []history.StepToCheck {
	c := r.checks
	if c == nil {
		return nil
	}
	return joinSteps(c.earlier, c.rewoundSteps(), c.named, c.inForce)
}

func (c *checks) rewoundSteps() (steps []history.StepToCheck) {
	for _, x := range c.rewound {
		steps = append(steps, *x.step)
	}
	return steps
}

// KeptForCheck reports whether the run has ended with steps to check for which retention waits.
func (r *Record) KeptForCheck() bool {
	return r.checks.value().kept && r.Status.Ended() && len(r.ToCheck()) > 0
}

// HeldSteps returns how many steps the record holds.
func (r *Record) HeldSteps() int {
	c := r.checks.value()
	return len(c.earlier) + len(c.rewound) + len(c.named) + len(c.inForce) + len(c.dismissed)
}

// joinSteps appends lists, and adds up their counts in one last item.
func joinSteps(lists ...[]history.StepToCheck) (all []history.StepToCheck) {
	var rest history.StepToCheck
	for _, steps := range lists {
		for _, step := range steps {
			if rest.More += step.More; step.More == 0 {
				all = append(all, step)
			} else if step.Time.After(rest.Time) {
				rest.Time = step.Time
			}
		}
	}
	if rest.More > 0 {
		all = append(all, rest)
	}
	return all
}

// noteChecks notes the steps that a turn names.
func (r *Record) noteChecks(s Reader, a Address, t Turn) (err error) {
	if r.checks == nil && len(t.Episode.ToCheck)+len(t.Episode.InForce) == 0 {
		return nil
	}
	c := r.checks.value()
	c.kept = c.kept || r.CleansUpIn(t.Episode.Decided)
	if t.endsWithoutCode() {
		c.inForce = slices.Clone(c.inForce)
		for i := range c.inForce { // only now are they listed
			c.inForce[i].Time, c.inForce[i].Key = time.Time{}, ""
		}
		err = c.stamp(s, a, r, t, c.inForce)
	}
	if !t.ByServer && !t.endsWithoutCode() {
		c.report(t.Episode.ToCheck)
		err = c.stamp(s, a, r, t, c.named)
		if c.inForce = t.Episode.InForce; t.Episode.Completion() != nil {
			c.inForce = nil
		}
		c.settle(func(x rewoundCheck) bool { return x.claimed && endsWait(t, x.id) })
	}
	r.checks = &c
	return err
}

// checksForNext returns what the next execution gets. The newest steps stay listed, so that those of an instance that
// never ends are not hidden by its first ones.
func (r *Record) checksForNext() *checks {
	if r.checks == nil {
		return nil
	}
	return &checks{earlier: r.asEarlier(r.ToCheck()), lastNamed: r.checks.lastNamed, listedDay: r.checks.listedDay, kept: r.checks.kept}
}

// asEarlier marks and bounds steps for the next execution. It changes its argument.
func (r *Record) asEarlier(steps []history.StepToCheck) []history.StepToCheck {
	room := history.MaxToCheck
	for i, step := range slices.Backward(steps) {
		switch {
		case step.More > 0:
		case room == 0:
			steps[i] = history.StepToCheck{More: 1, Time: step.Time}
		default:
			steps[i].Execution, room = cmp.Or(step.Execution, r.Execution), room-1
		}
	}
	return joinSteps(steps)
}

// keepChecks keeps the listed steps that the code forgets. Those that are redone get new keys, so nothing settles what
// the old ones have done.
func (w *rewinding) keepChecks() {
	if w.r.checks == nil {
		return
	}
	c, before := *w.r.checks, w.r.checks.rewound
	var redone []history.StepToCheck
	var more int64
	c.rewound = nil
	add := func(x rewoundCheck) {
		if x.step.More > 0 || len(c.rewound) == history.MaxToCheck {
			more += max(x.step.More, 1)
		} else {
			c.rewound = append(c.rewound, x)
		}
	}
	// takes reports whether the code forgets the step of a decision.
	takes := func(step history.StepToCheck, id int32) bool {
		d := w.Past.Decisions[id]
		if step.More > 0 || d == nil {
			return false
		}
		step.Execution = cmp.Or(step.Execution, w.r.Execution)
		if d.Void {
			redone = append(redone, step)
			return true
		}
		m, awaited := w.Unsettled(d)
		if m != nil && awaited != nil {
			add(rewoundCheck{&step, m.Step.Name, awaited.ID, true})
		} else if m != nil {
			add(rewoundCheck{&step, m.Step.Name, m.Step.Number, false})
		}
		return m != nil
	}
	for _, x := range before {
		if !x.claimed {
			add(x)
		} else {
			takes(*x.step, x.id)
		}
	}
	for _, list := range []*[]history.StepToCheck{&c.named, &c.inForce} {
		var stay []history.StepToCheck
		tookOldest := false
		for i, step := range *list {
			if step.More > 0 && len(c.rewound) > 0 && (tookOldest || i == 0) { // the rewind may reach those that it counts
				more += step.More
			} else if takes(step, step.TaskID) {
				tookOldest = tookOldest || i == 0
			} else {
				stay = append(stay, step)
			}
		}
		*list = stay
	}
	if more > 0 && len(c.rewound) > 0 {
		c.rewound = append(c.rewound, rewoundCheck{step: &history.StepToCheck{More: more, Time: c.lastNamed}})
	}
	if len(redone) > 0 {
		c.earlier = w.r.asEarlier(joinSteps(c.earlier, redone))
	}
	w.r.checks = &c
}

// claimCheck notes that a decision asks again for a step that may be listed. m may be nil.
func (r *Record) claimCheck(m *rewind.Mark, id int32) {
	c := r.checks.value()
	i := slices.IndexFunc(c.rewound, func(x rewoundCheck) bool {
		return m != nil && !x.claimed && x.id == m.Step.Number && x.name == m.Step.Name
	})
	if i < 0 {
		return
	}
	c.rewound = slices.Clone(c.rewound)
	c.rewound[i].id, c.rewound[i].claimed = id, true
	if m.Step.Kind == history.StepLocal { // its decision has its outcome
		c.settle(func(x rewoundCheck) bool { return x.claimed && x.id == id })
	}
	r.checks = new(c)
}

// settle removes rewound steps. The code names them again if they are still in doubt.
func (c *checks) settle(settled func(rewoundCheck) bool) {
	if c.rewound = slices.DeleteFunc(slices.Clone(c.rewound), settled); len(c.rewound) == 1 && c.rewound[0].step.More > 0 {
		c.rewound = nil
	}
}

// endsWait reports whether the code gets the outcome of a decision in a turn, or cancels it.
func endsWait(t Turn, id int32) bool {
	return slices.ContainsFunc(t.Messages, func(m *InboxMessage) bool {
		of, ok := history.OutcomeOf(m.Event.Body)
		return ok && of == id
	}) || slices.ContainsFunc(t.Episode.Decided, func(e history.Event) bool {
		switch b := e.Body.(type) {
		case *history.TaskCancelRequested:
			return b.TaskID == id
		case *history.TaskCanceled:
			return b.TaskID == id
		case *history.EntityOperationCanceled:
			return b.TaskID == id
		case *history.SubOrchestrationInstanceCanceled:
			return b.TaskID == id && b.Instance == ""
		}
		return false
	})
}

// InheritChecks gives a new record the steps to check of the run that it restarts or replaces.
func (r *Record) InheritChecks(old *Record) {
	if r.checks = old.checksForNext(); r.checks != nil {
		r.checks.listedDay = "" // that row goes with the old record
	}
}

// checkDay returns the target of the row that the instance should have; "" for none.
func (r *Record) checkDay() string {
	if r.checks == nil || r.Listing == NotListed || len(r.ToCheck()) == 0 {
		return ""
	}
	return dateOf(r.checks.lastNamed)
}

func dateOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

func checkWait(day string) history.Wait {
	return history.Wait{Kind: history.WaitsForCheck, Target: day}
}

// listChecks moves the row of an instance to a day; "" deletes it.
func listChecks(s Store, a Address, r *Record, day string) {
	if r.checks == nil {
		return
	}
	if old := r.checks.listedDay; old != day {
		if old != "" {
			s.Delete(waitKey(a, r, checkWait(old)))
		}
		if day != "" {
			s.Set(waitKey(a, r, checkWait(day)), rows.EmptyValue)
		}
		r.checks = new(*r.checks)
		r.checks.listedDay = day
	}
	if r.HeldSteps() == 0 {
		r.checks = nil
	}
}

// readToDismiss calls fn with the lists of the instances that wait for a person; see [history.WaitKind.WaitsForDismissal].
func readToDismiss(r Reader, partition uint32, hub history.TaskHub, kind history.WaitKind, fn func(countedWait) error) error {
	prefix := append(tallyPrefix(partition, TableWaits, hub), byte(kind))
	return Scan(r, prefix, rows.PrefixEnd(prefix), func(key, value []byte) (bool, error) {
		target, _, err := rows.CutText(key[len(prefix):])
		if err != nil {
			return false, err
		}
		t, err := DecodeTally(value)
		if err != nil {
			return false, err
		}
		return true, fn(countedWait{history.Wait{Kind: kind, Target: target}, t.Rows})
	})
}

// findToCheck notes the instances that have steps to check.
func (f *finder) findToCheck() error {
	return readToDismiss(f.state, f.Partition, f.Hub, history.WaitsForCheck, func(w countedWait) error {
		return f.readPicked(f.state, waitPrefix(f.Partition, f.Hub, w.Wait, 0), w.rows, 1, func(a Address, rec *Record) error {
			example, text := a.ID, history.DescribeSteps(rec.ToCheck())
			if steps := rec.ToCheck(); builtin.IsPart(rec.Name) && rec.Parent != nil && len(steps) > 0 { // all are the same
				example, text = rec.Parent.Instance, "for items of a batch, "+steps[0].String()
			}
			f.found.note(history.Trouble{
				Kind: history.TroubleToCheck, Title: "a person must check a step", Detail: detail(text),
				Count: w.rows, Oldest: rec.checks.value().lastNamed, Example: example, Filter: history.Filter{WaitsFor: history.WaitsForCheck.String()},
			})
			return nil
		})
	})
}

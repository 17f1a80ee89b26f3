package schedule

import "github.com/reprise-run/reprise/history"

// Declaration says what a schedule has to do with the code that declares it. It is zero if no code has done that.
type Declaration struct {
	// Release names the release whose declaration counts.
	Release string `json:"release,omitempty"`
	Status  string `json:"status,omitempty"` // [Applied], [Overridden], [Differs] or [Resetting]
}

// The status of a [Declaration].
const (
	Applied    = "applied"    // the schedule is as declared, and follows the code
	Overridden = "overridden" // an operator has changed it, so it does not follow the code
	Differs    = "differs"    // likewise, and the code has declared something else since
	Resetting  = "resetting"  // the next declaration replaces the operator's change
)

// String is for people. It is empty for the zero value.
func (d Declaration) String() string {
	return map[string]string{
		Applied:    "as release " + d.Release + " declares it",
		Overridden: "changed by an operator, so deployments leave it alone",
		Differs:    "release " + d.Release + " declares other settings, but an operator's change holds",
		Resetting:  "the next declaration replaces an operator's change",
	}[d.Status]
}

// HeldByOperator reports whether the schedule needs a [Reset] to follow its code.
func (d Declaration) HeldByOperator() bool { return d.Status == Overridden || d.Status == Differs }

func (s *State) declarers() history.Declarers {
	return history.Declarers{Counts: s.Declared.Release, Heard: s.Releases}
}

// Heeds reports whether a [Declare] would change the schedule. Only then is it worth a write.
func (s *State) Heeds(c Command) bool {
	next, wins := s.declaration(c)
	return !s.Exists() || wins && (next != s.Declared || next.Status == Applied && !s.Spec.Equal(*c.Spec))
}

// declaration returns what holds after a [Declare], if its release is the one that counts.
func (s *State) declaration(c Command) (next Declaration, wins bool) {
	newest, wins := s.declarers().IsNewest(c.Release), s.declarers().YieldsTo(c.Release, c.Gone)
	switch status := s.Declared.Status; {
	case status == Applied || status == Resetting:
		return Declaration{c.Release, Applied}, wins
	case !s.Spec.Equal(*c.Spec):
		return Declaration{c.Release, Differs}, wins
	case newest:
		return Declaration{c.Release, Applied}, wins
	}
	return Declaration{c.Release, Overridden}, wins // the operator may have gone back to this older release on purpose
}

func (st *step) declare(c Command, a *Answer) {
	next, wins := st.declaration(c)
	if !wins {
		return
	}
	st.Declared, st.Releases = next, st.declarers().After(c.Release, c.Gone).Heard
	if next.Status == Applied {
		a.Changed = !st.Spec.Equal(*c.Spec)
		st.replace(c.Spec)
	}
}

// override is a [Replace].
func (st *step) override(spec *Spec) {
	if st.Declared.Status != "" && !st.Spec.Equal(*spec) {
		st.Declared.Status = Overridden
	}
	st.replace(spec)
}

func (st *step) reset(a *Answer) {
	if st.Declared.Status == "" {
		a.Error = "no program has declared the schedule"
	} else if st.Declared.HeldByOperator() {
		st.Declared.Status = Resetting
	}
}

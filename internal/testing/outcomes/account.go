//go:build long

package outcomes

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
)

// account is the state of the entity that each program has. Its releases differ in the type of a nested field.
type account[Profile any] struct {
	Entries []entry
	Profile Profile
	Padding string
	// Undos has the places of its undos in the ledger. An operation that ran in a lost turn is not among them.
	Undos []int `json:",omitempty"`
}

type (
	profile1 struct{ Name string }
	profile2 struct {
		Name   string
		Points int // one for each entry of an Award
	}
)

// entry is an effect on an account, and the input of its operations.
type entry struct {
	Path     string
	Instance reprise.InstanceID
	Receipt  receipt
	Void     bool
	// At and VoidAt say when the account has made it, and undone it.
	At, VoidAt time.Time `json:",omitzero"`
}

const unbook = "Unbook"

// blocker locks the account of a program for holdTime.
var blocker = reprise.NewOrchestrator[string, none]("blocker")

func accounts[P any]() reprise.Entity[account[P]] { return reprise.NewEntity[account[P]]("account") }

func accountOf(path string) reprise.EntityRef[account[profile2]] {
	return accounts[profile2]().Key(programOf(path))
}

func operationOf[P any](name Feature) reprise.Operation[account[P], entry, receipt] {
	return reprise.NewOperation[entry, receipt](accounts[P](), strings.ToLower(string(name)))
}

// operation is the orchestrator's side of a step.
func (f frame) operation(o *reprise.Orchestration, s Step) (r receipt, err error) {
	op, ref, in := operationOf[profile2](s.Do), accountOf(s.Path), entry{Path: s.Path, Instance: o.InstanceID()}
	switch {
	case s.Do == Signal:
		return "", op.Signal(o, ref, in)
	case s.has(Locked) && !f.order(s.Path).steps.around(s.Path, Parallel, Race) && !f.order(s.Path).program.has(leaving...): // a section forbids other branches much
		err = reprise.Critical(o, reprise.Lock(ref), func(section *reprise.Section) error {
			r, err = reprise.Do(section, ref, op, in)
			return err
		})
		return r, err
	case s.has(NoUndo, Peek):
		return await(o, f, s, op.Start(o, ref, in))
	}
	return sagaStep(o, f, s, op.On(ref), operationOf[profile2](unbook).On(ref), in)
}

func (c code) bindAccount(r *reprise.Registry) {
	reprise.Bind(r, blocker, func(o *reprise.Orchestration, name string) (none, error) {
		return none{}, reprise.Critical(o, reprise.Lock(accountOf(name)), func(*reprise.Section) error { return o.Sleep(holdTime) })
	})
	if c.process.release == release1 {
		bindOperations[profile1](c, r)
		return
	}
	bindOperations[profile2](c, r)
	reprise.Bind(r, operationOf[profile2](Award), func(_ *reprise.EntityContext, a *account[profile2], in entry) (receipt, error) {
		a.Profile.Points++
		return a.book(c, in), nil
	})
}

// bindOperations binds the operations that all releases have.
func bindOperations[P any](c code, r *reprise.Registry) {
	book := func(_ *reprise.EntityContext, a *account[P], in entry) (receipt, error) { return a.book(c, in), nil }
	reprise.Bind(r, operationOf[P](Book), book)
	reprise.Bind(r, operationOf[P](Signal), book)
	reprise.Bind(r, operationOf[P](Peek), func(_ *reprise.EntityContext, a *account[P], in entry) (receipt, error) {
		return a.next(in), nil
	})
	reprise.Bind(r, operationOf[P](unbook), func(_ *reprise.EntityContext, a *account[P], in entry) (receipt, error) {
		for i, e := range a.Entries {
			if !e.Void && e.Path == in.Path && e.Instance == in.Instance {
				a.Entries[i].Void, a.Entries[i].VoidAt = true, time.Now()
			}
		}
		a.Undos = append(a.Undos, c.order(in.Path).ledger.beginUndo(undoStart{stepOfRun{in.Instance, in.Path}, true}))
		c.at(Undone, in.Path)
		return "", nil
	})
}

func (a *account[P]) next(in entry) receipt { return receipt(fmt.Sprint(in.Path, "#", len(a.Entries))) }

func (a *account[P]) book(c code, in entry) receipt {
	c.at(Began, in.Path)
	if c.order(in.Path).steps[in.Path].has(Fragile) && c.process.release == badRelease {
		panic("a bug in the entity with " + secret)
	}
	in.Receipt, in.At = a.next(in), time.Now()
	a.Entries, a.Padding = append(a.Entries, in), ""
	if c.order(in.Path).steps[in.Path].has(Large) {
		a.Padding = strings.Repeat(fmt.Sprint(len(a.Entries)%10), 300<<10)
	}
	c.at(Acted, in.Path)
	return in.Receipt
}

package reason

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Code names a reason. Scripts get it, so it never changes.
type Code string

// Reason is why some work waits.
type Reason struct {
	Code Code
	// Subject is what the sentence of the code names, such as a worker, labels or drained nodes.
	Subject string
}

// Advice is one thing that a person can do. In Text, {host} stands for "node" or "worker", {work} for the missing code,
// {subject} for that of the reason, {earlier} for the releases before the last one, and {recipe} for the page on bad
// releases. Command is one of reprise, or empty. It is about the instance, unless it has {subject} as its first argument.
type Advice struct{ Text, Command string }

func (c Code) row() row {
	if i := slices.IndexFunc(table, func(r row) bool { return r.code == c }); i >= 0 {
		return table[i]
	}
	return row{} // of a newer release
}

// Text is [Reason.Text] for the code with a subject.
func (c Code) Text(subject ...string) string {
	return fill(c.row().texts[0], strings.Join(subject, ", "))
}

func fill(form, subject string) string {
	return strings.Replace(strings.Trim(form, "*"), "%s", subject, 1)
}

// Sentence returns the reason for people. text is its stored form, which is often good enough.
func (r Reason) Sentence(text string) string {
	row := r.Code.row()
	if row.begins != "" {
		return strings.Replace(text, r.Text(), row.begins, 1)
	}
	return cmp.Or(fill(row.says, r.Subject), text)
}

// Label returns the label under which metrics count instances that are parked for the reason.
func (c Code) Label() string { return cmp.Or(c.row().label, c.row().within.row().label) }

// NeedsPerson reports whether the work waits until somebody acts.
func (c Code) NeedsPerson() bool { return c.row().person }

// Advice returns what to do; nil if that depends on more than the reason.
func (c Code) Advice() []Advice { return c.row().advice }

// OfWorkers reports whether only work for workers has the reason.
func (c Code) OfWorkers() bool { return c.row().workers }

// EndsWithWorker reports whether the reason says nothing about the instance, so that any working worker ends it.
func (c Code) EndsWithWorker() bool { return c.row().passes }

// Is reports whether a code is known, or refines it.
func (c Code) Is(known Code) bool {
	return c == known || known != "" && c.row().within == known || (c == NoKey || c.IsOfType()) && known.row().decodes ||
		c == KeptForRelease && known == ActivityUnbound
}

// IsOfType reports whether a type in the code is at fault, and not the codec. So only other code can help.
func (c Code) IsOfType() bool { return c == UnknownField || c == Misfit }

// Or returns the reason if it refines known, and otherwise known.
func (r Reason) Or(known Code) Reason {
	if r.Code.Is(known) {
		return r
	}
	return Reason{Code: known}
}

// With returns the reason with a subject, which may be a list.
func (c Code) With(subject ...string) Reason { return Reason{c, strings.Join(subject, ", ")} }

// Text returns the text that is stored and sent with the reason.
func (r Reason) Text() string { return r.Code.Text(r.Subject) }

// Carrier is an error that knows why work waits.
type Carrier interface {
	error
	Why() Reason
}

// Of returns the reason that an error carries, or the zero value.
func Of(err error) Reason {
	if c, ok := errors.AsType[Carrier](err); ok {
		return c.Why()
	}
	return Reason{}
}

// Mark returns err as a [Carrier] of the reason.
func (r Reason) Mark(err error) error { return &markedError{err, r} }

type markedError struct {
	error
	why Reason
}

func (e *markedError) Why() Reason   { return e.why }
func (e *markedError) Unwrap() error { return e.error }

// Dropping returns the error for [UnknownField]. missing is a field of the type that the value lacks, so that it may
// be the new name; it may be empty. The text ends with that of the reason, as earlier releases expect.
func Dropping(field, missing string) error {
	why := UnknownField.With(field)
	if missing == "" {
		return why.Mark(errors.New(why.Text()))
	}
	return why.Mark(fmt.Errorf("%q is missing, and %s", missing, why.Text()))
}

const alreadyRead = "the run has read this value before, and now "

// AlreadyRead adds to an error of [Dropping] that the first reading has kept the field.
func AlreadyRead(dropping error) error { return fmt.Errorf(alreadyRead+"%w", dropping) }

// Unwrapped returns the text of an error from where the reason begins, without what other nodes have put before it.
func (c Code) Unwrapped(text string) string { return text[max(strings.Index(text, c.Text()), 0):] }

// Title returns the title of a group of instances that wait for some code.
func (c Code) Title(code string) string { return fill(c.row().title, code) }

const notPassed = " has not passed preflight: "

// NotPassed returns the text with which a node says why it withholds a name.
func NotPassed(name, why string) string { return fmt.Sprintf("%q%s%s", name, notPassed, why) }

// ReadNotPassed reads the result of [NotPassed]. The name stays in quotes.
func ReadNotPassed(text string) (quoted, why string) {
	quoted, why, _ = strings.Cut(text, notPassed)
	return quoted, why
}

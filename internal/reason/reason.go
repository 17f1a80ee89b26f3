package reason

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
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
// and {recipe} for the page on bad releases. Command is one of reprise, or empty.
type Advice struct{ Text, Command string }

func (c Code) row() row {
	if i := slices.IndexFunc(table, func(r row) bool { return r.code == c }); i >= 0 {
		return table[i]
	}
	return row{} // of a newer release
}

// Text returns the form in which the reason is stored and sent.
func (c Code) Text(subject ...string) string {
	return fill(c.row().texts[0], strings.Join(subject, ", "))
}

func fill(form, subject string) string {
	return strings.Replace(strings.TrimPrefix(form, "*"), "%s", subject, 1)
}

// Sentence returns the reason for people. text is its stored form, which is often good enough.
func (r Reason) Sentence(text string) string { return cmp.Or(fill(r.Code.row().says, r.Subject), text) }

// Label returns the label under which metrics count instances that are parked for the reason.
func (c Code) Label() string { return cmp.Or(c.row().label, c.row().within.row().label) }

// NeedsPerson reports whether the work waits until somebody acts.
func (c Code) NeedsPerson() bool { return c.row().person }

// Advice returns what to do; nil if that depends on more than the reason.
func (c Code) Advice() []Advice { return c.row().advice }

// OfWorkers reports whether only work for workers has the reason.
func (c Code) OfWorkers() bool { return c.row().workers }

// Read returns the reason that a text of any release stands for. known is what the caller knows without the text.
// Only its refinements are tried, so that the words of users in other reasons decide nothing.
func Read(known Code, text string) Reason {
	parked := known.Label() != ""
	_, quotesWorker := match(WorkerRefused.row().texts[0], text)
	for _, r := range table {
		if known == Unbound && quotesWorker && !r.workers {
			continue
		}
		if r.within != known && (r.within != anyParked || !parked) {
			continue
		}
		for _, form := range r.texts {
			if subject, ok := match(form, text); ok {
				return Reason{r.code, subject}
			}
		}
	}
	return Reason{Code: known}
}

func match(form, text string) (subject string, ok bool) {
	before, after, hasSubject := strings.Cut(form, "%s")
	if words, anywhere := strings.CutPrefix(before, "*"); anywhere {
		_, text, ok = strings.Cut(text, words)
	} else {
		text, ok = strings.CutPrefix(text, before)
	}
	subject, ends := strings.CutSuffix(text, after)
	_, notAName := strconv.Unquote(subject)
	quotesError := after != "" && notAName != nil && strings.Contains(subject, ": ") // which may end with any words
	return subject, ok && ends && !quotesError && (hasSubject || subject == "")
}

// Unwrapped returns the text of an error from where the reason begins, without what other nodes have put before it.
func (c Code) Unwrapped(text string) string { return text[max(strings.Index(text, c.Text()), 0):] }

// Title returns the title of a group of instances that wait for some code.
func (c Code) Title(code string) string { return fill(c.row().title, code) }

// HasTitle reports whether [Code.Title] has made a title, on a node of any release.
func (c Code) HasTitle(title string) bool {
	_, ok := match(c.row().title, title)
	return ok
}

const notPassed = " has not passed preflight: "

// NotPassed returns the text with which a node says why it withholds a name.
func NotPassed(name, why string) string { return fmt.Sprintf("%q%s%s", name, notPassed, why) }

// ReadNotPassed reads the result of [NotPassed]. The name stays in quotes.
func ReadNotPassed(text string) (quoted, why string) {
	quoted, why, _ = strings.Cut(text, notPassed)
	return quoted, why
}

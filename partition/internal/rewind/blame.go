package rewind

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// The final error of a run says which failures have mattered. An error that wraps a failure records its identity. One
// that only prints it has its text, which any other failure may have, too.

// identity is what stays of a failure when an error wraps it.
type identity struct {
	activity     history.FailedActivity
	class, words string // if no activity has failed
}

func identityOf(f *history.Failure) identity {
	if f.Activity != nil {
		return identity{activity: *f.Activity}
	}
	return identity{class: f.Type, words: f.Message}
}

// wrapped returns the failures that the final error wraps. Of several equal ones, the newest count, but those that a
// retry has overcome come last.
func (p *Past) wrapped(failures []*Decision) map[*Decision]bool {
	inError := make(map[identity]int)
	for f := range p.End.Failure.All() {
		inError[identityOf(f)]++
	}
	found, overcome := make(map[*Decision]bool), p.overcome(failures)
	for _, retried := range []bool{false, true} {
		for _, d := range slices.Backward(failures) {
			for f := range d.failure().All() { // a child passes the failure of its activity on
				if id := identityOf(f); overcome[d] == retried && inError[id] > 0 && (f == d.failure() || f.Activity != nil) {
					inError[id]--
					found[d] = true
					break
				}
			}
		}
	}
	return found
}

// printed returns the failures whose text is in the final error, and the rest of that text. It leaves out those that a
// retry has overcome, unless the error wraps them.
func (p *Past) printed(failures []*Decision) (found map[*Decision]bool, rest string) {
	if p.End.Failure == nil {
		return nil, ""
	}
	found, rest = make(map[*Decision]bool), p.End.Failure.Message
	overcome, wrapped := p.overcome(failures), p.wrapped(failures)
	for _, d := range slices.Backward(failures) {
		if text := d.failureText(); text != "" && (!overcome[d] || wrapped[d]) && strings.Contains(rest, text) {
			found[d], rest = true, strings.Replace(rest, text, "", 1)
		}
	}
	return found, rest
}

// overcome returns the failures after which the code has asked for the same again, with success.
func (p *Past) overcome(failures []*Decision) map[*Decision]bool {
	lastSuccess := make(map[request]*Decision)
	for _, d := range p.InDecidedOrder() {
		if d.HasResult() && len(failures) > 0 {
			lastSuccess[d.request()] = d
		}
	}
	found := make(map[*Decision]bool)
	for _, d := range failures {
		success := lastSuccess[d.request()]
		found[d] = d.lastTry().HasResult() || success != nil && success.ID > d.ID && success.Row >= d.EndedIn()
	}
	return found
}

// request is what two decisions share if they ask for the same, byte for byte.
type request struct {
	history.Intent
	input uint64
}

func (d *Decision) request() request {
	if d.Local != nil {
		return request{history.LocalIntent(d.Name(), ""), xxhash.Sum64(d.Local.Input)}
	}
	intent, _ := history.IntentOf(d.Body)
	if d.Omitted > 0 {
		return request{intent.Group(), d.InputSum}
	}
	return request{intent.Group(), xxhash.Sum64(history.PayloadOf(d.Body))}
}

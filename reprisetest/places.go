package reprisetest

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// baseline is what a test does without faults.
type baseline struct {
	texts    map[string]bool          // instance IDs and inputs
	attempts int                      // of all activities, and the turns that can have a fault
	longest  map[string]time.Duration // the longest attempt of each activity
	took     time.Duration            // how long the whole test took
}

// commonWith drops the texts that another run did not have. They are random.
func (b baseline) commonWith(other baseline) baseline {
	maps.DeleteFunc(b.texts, func(text string, _ bool) bool { return !other.texts[text] })
	return b
}

// places gives names to the instances and activities of a run that are the same in each run:
//
//	activity "charge" with input 42 in instance "order-1"
//	activity "charge" (no. 2) in orchestration "order" (no. 3)
//
// A name has an ID or an input only if that is not random. Numbers tell apart what would have
// the same name. It is safe for concurrent use.
type places struct {
	stable map[string]bool // texts that are not random

	mu    sync.Mutex // guards the fields below
	texts map[string]bool
	names map[any]string                            // by history.InstanceID, activityCall or turnKey
	tops  map[history.InstanceID]history.InstanceID // the top-level run of each child
	count map[string]int                            // by name without its number
}

// activityCall identifies an activity with all its attempts. The idempotency key is not enough:
// after a crash, another local activity may get it.
type activityCall struct{ key, name string }

func newPlaces(stable map[string]bool) *places {
	return &places{stable: stable, texts: map[string]bool{}, names: map[any]string{}, count: map[string]int{},
		tops: map[history.InstanceID]history.InstanceID{}}
}

// rank orders an instance at a [sequencer]. Children begin in the order in which they were started.
func (p *places) rank(id history.InstanceID, start *history.ExecutionStarted) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if name, ok := p.names[id]; ok {
		return name
	}
	what, _ := p.describe(id, start)
	if parent := start.Parent; parent != nil {
		return fmt.Sprintf("%s %010d %s", p.names[parent.Instance], parent.TaskID, what)
	}
	return what
}

// addInstance names an instance, unless it has a name.
func (p *places) addInstance(id history.InstanceID, start *history.ExecutionStarted) {
	p.mu.Lock()
	defer p.mu.Unlock()
	what, within := p.describe(id, start)
	p.name(id, what, within)
	if parent := start.Parent; parent != nil && parent.Operation == "" {
		p.tops[id] = cmp.Or(p.tops[parent.Instance], parent.Instance)
	}
}

// top returns the top-level run above a child, or else the instance itself.
func (p *places) top(id history.InstanceID) history.InstanceID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.tops[id], id)
}

// turnKey identifies a turn, also if a crash repeats it.
type turnKey struct {
	instance  history.InstanceID
	execution history.ExecutionID
	number    int64
	cause     string
}

// turn names a turn by its first message. Unlike its number, that seldom changes with other faults.
func (p *places) turn(req contract.EpisodeRequest) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	cause := ""
	if len(req.Arrived) > 1 {
		body := req.Arrived[1].Body
		cause = fmt.Sprint(" for ", body.Kind())
		switch b := body.(type) {
		case *history.EventRaised:
			cause += p.ifStable(fmt.Sprintf(" %q", b.Name))
		case *history.UpdateRequested:
			cause += p.ifStable(fmt.Sprintf(" %q", b.Name))
		}
	}
	return p.name(turnKey{req.Key.Instance, req.Key.Execution, req.Episodes, cause}, "the turn"+cause, p.names[req.Key.Instance])
}

// activity returns the name of an activity.
func (p *places) activity(id history.InstanceID, call activityCall, input history.Payload) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.name(call, fmt.Sprintf("activity %q%s", call.name, p.withInput(input)), p.names[id])
}

// seen returns the IDs and inputs of the run.
func (p *places) seen() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.texts)
}

// The methods below need mu.

func (p *places) describe(id history.InstanceID, start *history.ExecutionStarted) (what, within string) {
	input := p.withInput(start.Input)
	if byID := p.ifStable(fmt.Sprintf("instance %q", id)); byID != "" {
		return byID, ""
	}
	if start.Parent != nil {
		within = p.names[start.Parent.Instance]
	}
	return fmt.Sprintf("orchestration %q%s", start.Name, input), within
}

func (p *places) name(key any, what, within string) string {
	if name, ok := p.names[key]; ok {
		return name
	}
	if within != "" {
		within = " in " + within
	}
	p.count[what+within]++
	if n := p.count[what+within]; n > 1 {
		what += fmt.Sprintf(" (no. %d)", n)
	}
	p.names[key] = what + within
	return what + within
}

func (p *places) withInput(input history.Payload) string {
	const shown = 60
	text := string(input)
	switch {
	case text == "":
		return ""
	case !utf8.ValidString(text):
		text = fmt.Sprintf("(checksum %08x)", crc32.ChecksumIEEE(input))
	case utf8.RuneCountInString(text) > shown:
		text = fmt.Sprintf("%.*s… (checksum %08x)", shown, text, crc32.ChecksumIEEE(input))
	}
	return p.ifStable(" with input " + text)
}

// ifStable notes a text, and returns it unless it is random.
func (p *places) ifStable(text string) string {
	p.texts[text] = true
	if !p.stable[text] {
		return ""
	}
	return text
}

package timeline

import (
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Sizes of a page of lines.
const (
	DefaultLines = 100
	MaxLines     = 500
)

// LastPage is the From of the page that ends with the last line.
const LastPage = -1

// LineQuery selects a page of [Lines].
type LineQuery struct {
	From  int `json:"from,omitempty"`  // a position, or -1 for the last page; 0: the first
	Limit int `json:"limit,omitempty"` // at most [MaxLines]; 0: [DefaultLines]
	// Match selects lines with this in their text, target or failure, or in the kind of their step or event, in
	// upper or lower case. Payloads are not searched.
	Match string `json:"match,omitempty"`
	// Failures selects lines with a failure.
	Failures bool `json:"failures,omitempty"`
}

// Lines is a page of a history for people.
type Lines struct {
	Lines []Line `json:"lines"`
	// Next is the From of the next page; 0: there is none.
	Next int `json:"next,omitempty"`
}

// Line is an event. [history.OrchestratorStarted] has no line. The steps that a rewind has removed have
// lines with the position of that rewind.
type Line struct {
	Position int       `json:"position"`
	Time     time.Time `json:"time"`
	// Text is a fragment without payloads: "card.charge (task 2) completed".
	Text string `json:"text"`
	// Target is the other instance that the event is about.
	Target history.InstanceID `json:"target,omitempty"`
	// Input, Output and Failure are shortened to 2 KiB. An outcome also has the input of its step.
	Input   string `json:"input,omitempty" payload:"part"`
	Output  string `json:"output,omitempty" payload:"part"`
	Failure string `json:"failure,omitempty"`
}

// Pager makes a page of [Lines]. It is not safe for concurrent use.
type Pager struct {
	// released is the section that was left last. A worker releases each of its entities with an event of its own.
	released topic

	query    LineQuery
	page     Lines
	position int
	rewound  time.Time // the last rewind so far
	open     map[int32]topic
	omitted  [][2]int // for each line: the positions of its step and of its event, if their payloads were omitted
}

// topic is the step that a line is about. It is zero for events of the execution itself.
type topic struct {
	subject
	task    int32
	input   string
	omitted int       // the position of the event with the input, if that was omitted
	earlier int32     // attempts that the code made before
	rewound time.Time // the last rewind before its decision; zero: none
}

// NewPager returns a pager that needs the history from its first event.
func NewPager(q LineQuery) *Pager {
	if q.Limit <= 0 {
		q.Limit = DefaultLines
	}
	q.Limit, q.Match = min(q.Limit, MaxLines), strings.ToLower(q.Match)
	return &Pager{query: q, open: make(map[int32]topic)}
}

// Add takes the next event. When it returns false, the page is complete: add no more.
func (p *Pager) Add(e history.Event) bool {
	p.position++
	if e.Body.Kind() == history.KindOrchestratorStarted {
		return true
	}
	about := p.follow(e)
	if p.position < p.query.From {
		return true
	}
	lines := p.removedLines(e)
	if !p.query.Failures || history.FailureIn(e.Body) != nil {
		if l := lineOf(p.position, e, about); p.selects(l, e, about) {
			lines = append(lines, l)
		}
	}
	if over := min(len(p.page.Lines)+len(lines)-p.query.Limit, len(p.page.Lines)); over > 0 {
		if p.query.From >= 0 {
			p.page.Next = p.position
			return false
		}
		p.page.Lines, p.omitted = p.page.Lines[over:], p.omitted[over:]
	}
	for _, l := range lines {
		p.page.Lines, p.omitted = append(p.page.Lines, l), append(p.omitted, [2]int{about.omitted, p.positionIfOmitted(e)})
	}
	return true
}

func (p *Pager) selects(l Line, e history.Event, about topic) bool {
	return (!p.query.Failures || l.Failure != "") && p.matches(l.Text, string(l.Target), l.Failure, about.kind, e.Body.Kind().String())
}

func (p *Pager) positionIfOmitted(e history.Event) int {
	if e.Omitted > 0 {
		return p.position
	}
	return 0
}

// Omitted returns the positions of the events whose payloads the page lacks, in their order; see
// [history.Event].Omitted. Payloads never decide which lines a page has. So another pager needs only these.
func (p *Pager) Omitted() (positions []int) {
	for _, pair := range p.omitted {
		positions = append(positions, pair[:]...)
	}
	slices.Sort(positions)
	return slices.DeleteFunc(slices.Compact(positions), func(position int) bool { return position == 0 })
}

// Page returns the lines.
func (p *Pager) Page() Lines { return p.page }

// follow keeps track of the open steps, and returns the one that an event is about.
func (p *Pager) follow(e history.Event) topic {
	if what, lasts := begunBy(e.Body); what.kind != "" {
		what.nameTimer(e)
		t := topic{subject: what, task: e.ID, input: shorten(history.PayloadOf(e.Body), longBytes), omitted: p.positionIfOmitted(e), rewound: p.rewound}
		if scheduled, ok := e.Body.(*history.TaskScheduled); ok {
			t.earlier = scheduled.Earlier
		}
		if lasts {
			p.open[e.ID] = t
		}
		return t
	}
	if rewound, ok := e.Body.(*history.ExecutionRewound); ok {
		p.rewound = e.Time
		for task, t := range p.open {
			t.rewind(task, rewound)
			p.open[task] = t
		}
	}
	task, ends := history.OutcomeOf(e.Body)
	if !ends {
		task, ends = canceledBy(e.Body)
	}
	t, open := p.open[task]
	t.task = task
	if e.Body.Kind() == history.KindEntityUnlockSent {
		if !open && p.released.task == task {
			return p.released
		}
		p.released = t
	}
	if ends && e.Body.Kind() != history.KindEntityLockGranted { // the release follows
		delete(p.open, task)
	}
	return t
}

func (p *Pager) matches(texts ...string) bool {
	for _, text := range texts {
		if p.query.Match == "" || strings.Contains(strings.ToLower(text), p.query.Match) {
			return true
		}
	}
	return false
}

func lineOf(position int, e history.Event, about topic) Line {
	l := Line{
		Position: position, Time: e.Time, Text: shorten(textOf(e.Body, about), 3*shortBytes),
		Target: about.target, Input: about.input, Failure: failureText(e.Body, longBytes),
	}
	if _, ends := history.OutcomeOf(e.Body); ends && e.Time.Before(about.rewound) {
		l.Text += ", kept from before the rewind"
	}
	switch b := e.Body.(type) {
	case *history.ExecutionStarted:
		if l.Input = shorten(b.Input, longBytes); b.Parent != nil {
			l.Target = b.Parent.Instance
		}
	case *history.ExecutionTerminated:
		l.Input = shorten(b.Reason, longBytes)
	case *history.LocalTaskRun: // its payload is its result
		l.Input, l.Output = "", shorten(b.Result, longBytes)
	case *history.TaskCompleted, *history.SubOrchestrationInstanceCompleted, *history.EntityOperationCompleted,
		*history.UpdateCompleted, *history.ExecutionCompleted:
		l.Output = shorten(history.PayloadOf(b), longBytes)
	}
	return l
}

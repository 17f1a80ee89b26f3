//go:build long

package languages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// scenario is a row of the table.
type scenario struct {
	name        string
	code, input string // the orchestrator, and its input as JSON
	version     string
	// These list steps. One that is held waits until drive ends it. A flaky one has trouble in its first attempt.
	// All others succeed at once.
	hold, decline, flaky string
	drive                func(*play)
	// want is the summary of the run in each language.
	want string
	// parksIn has the languages that take this code for a forgotten await. Only the status counts there.
	parksIn []string
	// ownWorker gives the scenario a task hub and a worker, which drive may restart.
	ownWorker bool
}

// TestScenarios plays each scenario in each language. The summary must be the expected one, and the history that of Go.
func TestScenarios(t *testing.T) {
	w := newWorld(t)
	clients := map[string]*client.Client{}
	for _, language := range allLanguages {
		clients[language] = w.dial(t, language)
		w.serve(t, clients[language], language, 1)
	}
	// The scenarios mostly wait, so more of them run at a time than t.Parallel would allow.
	var all sync.WaitGroup
	places := make(chan struct{}, 8)
	for i, s := range slices.Concat(restartScenarios, ruleScenarios, featureScenarios) {
		places <- struct{}{}
		all.Go(func() {
			defer func() { <-places }()
			t.Run(s.name, func(t *testing.T) {
				var historyOfGo string
				for _, language := range allLanguages {
					t.Run(language, func(t *testing.T) {
						p := &play{T: t, scenario: s, world: w, language: language, c: clients[language], id: history.InstanceID(fmt.Sprintf("s%d.", i))}
						switch got := p.run(); {
						case language == inGo:
							historyOfGo = got
						case historyOfGo != "" && got != historyOfGo && !slices.Contains(s.parksIn, language):
							t.Errorf("the history is\n%s\nbut in Go\n%s", got, historyOfGo)
						}
					})
				}
			})
		})
	}
	all.Wait()
}

// play is one scenario in one language. Its actions return when the run has reacted, so the history has a fixed order.
type play struct {
	*testing.T
	scenario
	world    *world
	language string
	ctx      context.Context
	c        *client.Client
	id       history.InstanceID
	book     *book
	stop     func()               // stops the worker of its own
	others   []history.InstanceID // whose histories count, too
	seen     []string             // by the driver
}

// run checks the summary, and returns the histories.
func (p *play) run() string {
	ctx, cancel := context.WithTimeout(p.Context(), 2*patience)
	defer cancel()
	if p.ctx = ctx; p.ownWorker {
		p.c = p.world.dial(p.T, p.language+"-"+strings.TrimSuffix(string(p.id), "."))
		p.stop = p.world.serve(p.T, p.c, p.language, 1)
	}
	defer func() {
		if p.Failed() && p.code != "" {
			p.Logf("the history so far:\n%s", strings.Join(p.history(p.id), "\n"))
		}
	}()
	p.book = p.world.ledger.open(string(p.c.TaskHubName()), string(p.id), p.scenario)
	if p.code != "" {
		p.start(p.id, p.code, p.input)
		eventually(p.T, "the first turn", func() bool {
			in := p.status(p.id)
			return in.Status != history.Pending || in.Parked != ""
		})
	}
	if p.drive != nil {
		p.drive(p)
	}
	got := p.summary()
	if slices.Contains(p.parksIn, p.language) {
		if parked := p.status(p.id).Parked; !strings.Contains(parked, "await") {
			p.Errorf("got %s (%s); want a run that is parked for a forgotten await", got, parked)
		}
	} else if got != p.want {
		p.Errorf("the summary differs\n got: %s\nwant: %s\n%s", got, p.want, p.status(p.id).Parked)
	}
	lines := p.history(p.id)
	for _, id := range p.others {
		p.settled(id)
		lines = append(lines, p.history(id)...)
	}
	return strings.Join(lines, "\n")
}

func (p *play) start(id history.InstanceID, code, input string) {
	var payload history.Payload
	if input != "" {
		payload = history.Payload(input)
	}
	_, err := p.c.Start(p.ctx, code, payload, client.WithID(id), client.WithVersion(p.version))
	check(p.T, err)
}

// begun waits until held steps run.
func (p *play) begun(steps ...string) {
	p.Helper()
	for _, step := range steps {
		eventually(p.T, "the step "+step, func() bool { return p.book.holds(step) })
	}
}

func (p *play) finish(step string) { p.end(step, succeeds) }

func (p *play) refuse(step string) { p.end(step, declines) }

func (p *play) end(step string, end outcome) {
	p.begun(step)
	p.act("the end of "+step, func() error { p.book.end(step, end); return nil })
}

func (p *play) cancel() {
	p.act("the cancellation", func() error { return client.Cancel(p.ctx, p.c, p.id) })
}

func (p *play) raise(event, data string) {
	p.act("the event "+event, func() error { return p.c.RaiseEvent(p.ctx, p.id, event, history.Payload(data)) })
}

// act does something, and waits until the history has grown or the run is parked.
func (p *play) act(what string, do func() error) {
	p.Helper()
	before := p.status(p.id)
	check(p.T, do())
	eventually(p.T, what, func() bool {
		now := p.status(p.id)
		return now.HistoryEvents != before.HistoryEvents || now.Execution != before.Execution || now.Parked != ""
	})
}

// until waits for a line of the history.
func (p *play) until(text string) {
	p.Helper()
	eventually(p.T, text, func() bool { return strings.Contains(strings.Join(p.history(p.id), "\n"), text) })
}

// restart kills the worker, and starts its second release.
func (p *play) restart(language string) {
	p.stop()
	p.stop = p.world.serve(p.T, p.c, language, 2)
}

// see adds an answer to the summary.
func (p *play) see(value any, err error) {
	switch {
	case errors.Is(err, errDeclined):
		value = "declined"
	case errors.Is(err, client.ErrRefused):
		value = "refused"
	case err != nil:
		value = err
	}
	p.seen = append(p.seen, fmt.Sprint(value))
}

func (p *play) status(id history.InstanceID) client.Instance {
	in, err := p.c.Status(p.ctx, id)
	check(p.T, err)
	return in
}

// settled waits until a run has ended or is parked.
func (p *play) settled(id history.InstanceID) (in client.Instance) {
	p.Helper()
	eventually(p.T, "the end of "+string(id), func() bool {
		in = p.status(id)
		return !in.Completed.IsZero() || in.Parked != ""
	})
	return in
}

// summary has all that a user would look at when the run has ended.
func (p *play) summary() string {
	in := p.settled(p.id)
	head := fmt.Sprint(in.Status, " ", cmp.Or(strings.Join(codesOf(in.Failure), "+"), string(in.Output)))
	if in.Parked != "" {
		head = "Parked"
	}
	var unread []string
	for _, m := range in.Untaken {
		unread = append(unread, m.Name)
	}
	parts := []string{strings.TrimSpace(head)}
	for _, part := range [][2]string{
		{"effects", p.book.String()}, {"check", history.DescribeSteps(in.ToCheck)}, {"unread", strings.Join(unread, " ")},
		{"custom status", string(in.CustomStatus)}, {"seen", strings.Join(p.seen, " ")},
	} {
		if part[1] != "" {
			parts = append(parts, part[0]+": "+part[1])
		}
	}
	return strings.ReplaceAll(strings.Join(parts, " | "), string(p.id), "")
}

// codesOf returns the codes of a failure and its causes, sorted.
func codesOf(f *history.Failure) []string {
	if f == nil {
		return nil
	}
	codes := map[string]bool{strings.TrimPrefix(f.Code, "reprise."): true}
	for _, inner := range f.Inner {
		for _, code := range codesOf(inner) {
			codes[code] = true
		}
	}
	delete(codes, "")
	return slices.Sorted(maps.Keys(codes))
}

var (
	// accidental matches times, generated IDs, and the words for failures and cancellations, which depend on the language.
	accidental = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|[0-9a-f][0-9a-f-]{15,}| (type|message|reason)="(\\.|[^"\\])*"|"reprise.skipped-event-\d+: (\\.|[^"\\])*"`)
	isOutcome  = regexp.MustCompile(`^Task(Completed|Failed) `)
)

// history leaves the turns out. It sorts the outcomes of activities that follow each other, as after a cancellation.
func (p *play) history(id history.InstanceID) (lines []string) {
	sorted := 0 // the lines from here on are outcomes
	for e, err := range p.c.History(p.Context(), id, "") {
		if check(p.T, err); e.Body.Kind() == history.KindOrchestratorStarted {
			continue
		}
		// A local activity ends its turn if it happens to be slow. The table has one only as a last step.
		if patch, ok := e.Body.(*history.PatchApplied); ok && patch.Patch == history.LocalBegins("") {
			continue
		}
		if e.Body.Kind() == history.KindExecutionCompleted {
			e.ID = history.NoID
		}
		line := accidental.ReplaceAllString(history.Describe(e), "")
		if lines = append(lines, line); !isOutcome.MatchString(line) {
			sorted = len(lines)
		}
		slices.Sort(lines[sorted:])
	}
	return lines
}

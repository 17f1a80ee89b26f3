package leader

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// fork starts an instance with the first episodes of another one.
func (s *story) fork(c storyCommand) {
	page, err := s.leader.History(c.t.Context(), api.HistoryRequest{Instance: ref(c.arg(0))})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, e := range page.Events {
		if b, ok := e.Body.(*history.ExecutionStarted); ok && c.opt("bytes") != "" {
			b.Input = history.Payload(strings.Repeat("1", c.number("bytes"))) // larger than in the original
		}
	}
	as, past := c.opt("as"), episodesOf(page.Events)
	req := api.ForkRequest{
		Instance: ref(as), Execution: history.ExecutionID("x-" + as), Of: history.InstanceID(c.arg(0)),
		Past: past[:min(c.number("episodes"), len(past))], Identity: s.identity(c.t, c.opt),
	}
	go func() {
		a, err := s.leader.Fork(context.Background(), req)
		if err != nil {
			s.heard("forked %s: %v", as, err)
			return
		}
		s.heard("forked %s: execution=%s started=%t", as, a.Execution, a.Started)
	}()
}

// episodesOf divides a history into its episodes, in stored form.
func episodesOf(events []history.Event) (rows [][]byte) {
	for begin := 0; begin < len(events); {
		end := begin + 1
		for end < len(events) && events[end].Body.Kind() != history.KindOrchestratorStarted {
			end++
		}
		rows = append(rows, history.EncodeEvents(events[begin:end]))
		begin = end
	}
	return rows
}

// fork starts a fork of a random instance at a random place.
func (g *gambler) fork() {
	g.n++
	of, part, l := ref(fmt.Sprint("i", g.rng.IntN(6))), g.rng.Float64(), g.s.leader
	req := api.ForkRequest{Instance: ref(fmt.Sprint("f", g.rng.IntN(6))), Execution: history.ExecutionID(fmt.Sprint("x", g.n)), Of: of.ID}
	go func() {
		page, err := l.History(context.Background(), api.HistoryRequest{Instance: of})
		if err != nil || len(page.Events) == 0 {
			return
		}
		past := episodesOf(page.Events)
		req.Past = past[:1+int(part*float64(len(past)))]
		if _, err := l.Fork(context.Background(), req); err == nil { // it may be refused
			g.mu.Lock()
			defer g.mu.Unlock()
			g.acked[req.Execution] = req.Instance
		}
	}()
}

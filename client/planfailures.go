package client

import (
	"context"
	"errors"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// openFailures does the work of [Client.Decrypted] for the failures in a plan, which may be nil. A plan has only
// their public texts, so they are read from the histories. Once a run is rewound, its steps have other numbers there.
func (c *Client) openFailures(ctx context.Context, p *history.Plan) (err error) {
	if c.decrypts == nil || p == nil || p.Stage != history.PlanProposed {
		return nil
	}
	read := make(map[history.InstanceID]map[int32]string)
	for i, s := range p.Steps {
		if !strings.Contains(s.Failure, history.EncryptedText) {
			continue
		}
		if read[s.Instance] == nil {
			if read[s.Instance], err = c.lastFailures(ctx, s.Instance); err != nil && !errors.Is(err, ErrNotFound) {
				return err
			}
		}
		if text, ok := read[s.Instance][s.Number]; ok {
			p.Steps[i].Failure = text
		}
	}
	return nil
}

// lastFailures returns the start of the last failure of each step, by the ID of its first try.
func (c *Client) lastFailures(ctx context.Context, id history.InstanceID) (map[int32]string, error) {
	texts, sinceFirst := make(map[int32]string), make(map[int32]int32)
	for e, err := range c.History(ctx, id, "") {
		if err != nil {
			return texts, err
		}
		if b, ok := e.Body.(*history.TaskScheduled); ok && b.SinceFirst != 0 {
			sinceFirst[e.ID] = b.SinceFirst
		}
		if f := history.FailureIn(e.Body); f != nil {
			try, ok := history.OutcomeOf(e.Body)
			if !ok { // a local activity
				try = e.ID
			}
			texts[try-sinceFirst[try]] = history.Shorten(f.Message, 200)
		}
	}
	return texts, nil
}

package leader

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func (s *story) callEntity(c storyCommand) {
	req, ctx := api.CallRequest{Entity: ref(c.arg(0)), Operation: c.arg(1), Identity: s.identity(c.t, c.opt)}, c.context()
	go func() {
		r, err := s.leader.Call(ctx, req)
		text := short(r.Result)
		if r.Failure != nil {
			text = "failure: " + r.Failure.Message
		}
		s.heard("call %s of %s: %s %v", req.Identity.ID, req.Entity.ID, text, err)
	}()
}

// failedSignals prints the first page.
func (s *story) failedSignals(c storyCommand) string {
	page, err := s.leader.FailedSignals(c.t.Context(), api.FailedSignalsRequest{Hub: history.DefaultTaskHub})
	if err != nil {
		return err.Error() + "\n"
	}
	var out strings.Builder
	for _, f := range page.Signals {
		fmt.Fprintf(&out, "%s %s at %v: %s\n", f.Entity, f.Operation, f.Time.Sub(s.begin).Round(time.Hour), f.Failure.Message)
	}
	return out.String() + "the end\n"
}

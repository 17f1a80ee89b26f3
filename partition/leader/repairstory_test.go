package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// repair plays an operator who repairs a pending activity.
func (s *story) repair(c storyCommand) {
	who := s.identity(c.t, c.opt)
	of := api.PendingActivity{Instance: ref(c.arg(0)), Run: c.run(), TaskID: int32(number(c.arg(1)))}
	if c.Cmd == "retry" {
		go func() {
			s.heard("retry of %s#%d: %v", of.Instance.ID, of.TaskID, s.leader.RetryNow(context.Background(), api.RetryNowRequest{Activity: of, Identity: who}))
		}()
		return
	}
	req := api.ResolveRequest{Activity: of, Result: history.Payload(c.opt("result")), Identity: who}
	if f := c.opt("failure"); f != "" {
		req.Result, req.Failure = nil, &history.Failure{Type: "error", Message: f}
	}
	go func() {
		s.heard("resolved %s#%d: %v", of.Instance.ID, of.TaskID, s.leader.Resolve(context.Background(), req))
	}()
}

package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
)

func (s *story) suspend(c storyCommand) {
	req := api.SuspendRequest{Instance: ref(c.arg(0)), Run: c.run(), Reason: c.opt("reason"), Identity: s.identity(c.t, c.opt)}
	go func() { s.heard("suspended %s: %v", req.Instance.ID, s.leader.Suspend(context.Background(), req)) }()
}

func (s *story) resume(c storyCommand) {
	req := api.ResumeRequest{Instance: ref(c.arg(0)), Run: c.run(), Reason: c.opt("reason"), Identity: s.identity(c.t, c.opt)}
	go func() { s.heard("resumed %s: %v", req.Instance.ID, s.leader.Resume(context.Background(), req)) }()
}

// steer suspends or resumes any instance.
func (g *gambler) steer() {
	l, target := g.s.leader, ref(fmt.Sprint("icd"[g.rng.IntN(3):][:1], g.rng.IntN(6)))
	if g.rng.IntN(3) == 0 {
		go func() {
			_ = l.Suspend(context.Background(), api.SuspendRequest{Instance: target, Reason: "dice", Recurse: target.ID[1] != '0'})
		}()
		return
	}
	go func() { _ = l.Resume(context.Background(), api.ResumeRequest{Instance: target}) }()
}

// resumeAll resumes all instances, so that they can end.
func (g *gambler) resumeAll() {
	for i := range 18 {
		req := api.ResumeRequest{Instance: ref(fmt.Sprint("icd"[i/6:][:1], i%6))}
		go func() { _ = g.s.leader.Resume(context.Background(), req) }()
	}
}

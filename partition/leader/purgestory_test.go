package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
)

// purge purges an instance.
func (s *story) purge(c storyCommand) {
	req := api.PurgeRequest{Instance: ref(c.arg(0)), Run: c.run(), Below: int64(c.number("below")), Identity: s.identity(c.t, c.opt)}
	go func() {
		purged, err := s.leader.Purge(context.Background(), req)
		s.heard("purged %d with %s: %v", purged, req.Instance.ID, err)
	}()
}

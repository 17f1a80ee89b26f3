package leader

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// retain sets for how long ended instances stay.
func (s *story) retain(c storyCommand) {
	stay := func(status string) time.Duration {
		if text := c.opt(status); text != "" {
			return duration(c.t, text)
		}
		return 0
	}
	s.hub.Store(&history.HubSettings{Archive: c.opt("archive"), Deleted: c.HasArg("deleted"), KeepExecutions: c.number("executions"), Retain: history.Retention{
		Completed: stay("completed"), Failed: stay("failed"), Canceled: stay("canceled"), Terminated: stay("terminated"), Entities: stay("entities"),
	}})
	if s.leader != nil {
		s.leader.HubsChanged()
	}
}

// settings returns those of a task hub. Only the default one has an archive.
func (s *story) settings(hub history.TaskHub) history.HubSettings {
	h := *s.hub.Load()
	if hub != history.DefaultTaskHub {
		h.Archive = ""
	}
	return h
}

// archive notes what is archived. The directory "full" takes nothing. The disk of "remote" does not answer
// before it is mounted.
func (s *story) archive(ctx context.Context, dir string, instances []api.InstanceRef) error {
	switch dir {
	case "full":
		return errors.New("no space left")
	case "remote":
		select {
		case <-s.mounted:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, ref := range instances {
		s.note("archive %s: %s", dir, ref.ID)
	}
	return nil
}

func (s *story) deletedHubs() []history.TaskHub {
	if s.hub.Load().Deleted {
		return []history.TaskHub{history.DefaultTaskHub}
	}
	return nil
}

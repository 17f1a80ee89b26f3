package workers

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

func (c *Config) settingsOf(hub history.TaskHub) history.HubSettings {
	if c.Hub == nil {
		return history.HubSettings{}
	}
	return c.Hub(hub)
}

func (c *Config) graceIn(hub history.TaskHub) time.Duration { return c.graceUnder(c.settingsOf(hub)) }

// GraceUnder returns [Config].ActivityGrace for a task hub with these settings.
func (p *Pool) GraceUnder(s history.HubSettings) time.Duration { return p.cfg.graceUnder(s) }

// In edition 2, each worker gets as long as the last one. Not so in development, where a new worker replaces a killed one.
func (c *Config) graceUnder(s history.HubSettings) time.Duration {
	if s.Edition >= 2 && !c.Dev {
		return max(c.ActivityGrace, lastWorkerGrace)
	}
	return c.ActivityGrace
}

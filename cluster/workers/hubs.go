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

// graceIn returns [Config].ActivityGrace for a task hub. In edition 2, each worker gets as long as the last one.
func (c *Config) graceIn(hub history.TaskHub) time.Duration {
	if c.settingsOf(hub).Edition >= 2 {
		return max(c.ActivityGrace, lastWorkerGrace)
	}
	return c.ActivityGrace
}

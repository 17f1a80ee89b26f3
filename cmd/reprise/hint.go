package main

import (
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// hint returns a command for the task hub of a client, which a person can paste into a shell.
func hint(c *client.Client, command string, args ...string) string {
	var flags []string
	if hub := c.TaskHubName(); hub != history.DefaultTaskHub {
		flags = []string{"--task-hub", string(hub)}
	}
	return shell.Command("reprise "+command, args, flags...)
}

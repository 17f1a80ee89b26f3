package cluster

import (
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/parse"
)

// programOf identifies the program of a node.
func programOf(cfg Config) string {
	if program := parse.Release(cfg.Program); program != "" {
		return program
	}
	return executor.Program()
}

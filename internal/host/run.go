package host

import (
	"encoding/json"

	"github.com/reprise-run/reprise"
)

// orchestrator returns the Go function that stands for an orchestrator of the guest.
func (g *guest) orchestrator(name, version string) func(*reprise.Orchestration, json.RawMessage) (json.RawMessage, error) {
	return func(*reprise.Orchestration, json.RawMessage) (json.RawMessage, error) {
		panic("this host cannot run orchestrators yet")
	}
}

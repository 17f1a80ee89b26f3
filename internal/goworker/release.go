package goworker

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/reprise-run/reprise"
)

// describeCode completes the first offer.
func (w *Worker) describeCode() {
	w.offer.About.Code = codeOf(w.cfg.Program, w.cfg.Registry)
	w.offer.About.Shapes, w.offer.About.Inputs = w.cfg.Registry.EntityShapes(), w.cfg.Registry.Inputs()
	if w.cfg.Messages != nil {
		w.offer.About.Inputs.Messages = w.cfg.Messages
	}
	if w.cfg.Preflight {
		withholdAll(&w.offer, w.cfg.Registry.Orchestrators())
	}
}

// codeOf returns [history.GoWorker].Code. Settings may make one program bind different code, so the names count too.
// A process that does not know its program is a release of its own.
func codeOf(program string, r *reprise.Registry) string {
	if program == "" {
		program = rand.Text()
	}
	var operations [][]string
	for _, name := range r.Entities() {
		entity, _ := r.Entity(name)
		operations = append(operations, entity.Operations())
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %q %q", program, r.Orchestrators(), r.Versions(), r.Activities(), r.Entities(), operations))
	return hex.EncodeToString(sum[:8])
}

//go:build long

package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

// A run of publish gets a document from one activity, hands it to another one, and returns it. No compression changes a
// document, so its bytes go to the files of values.
var (
	publish   = reprise.NewOrchestrator[document, reprise.Raw]("sim.publish")
	typeset   = reprise.NewActivity[document, reprise.Raw]("sim.typeset")
	proofread = reprise.NewActivity[reprise.Raw, bool]("sim.proofread")
)

// Each longEvery-th document is so long that it is staged ahead of its turn. Only each keptEvery-th one is not purged, so
// that files have garbage, and snapshots stay small. The numbers have no common divisor.
const longEvery, keptEvery = 4, 7

// document stands for a text.
type document struct {
	Seed  uint64
	Bytes int
}

// text begins with the document itself.
func (d document) text() []byte {
	head, _ := json.Marshal(d) // it has only numbers
	text, rng := append(make([]byte, 0, d.Bytes), head...), rand.New(rand.NewPCG(d.Seed, 5))
	for len(text) < d.Bytes {
		text = append(text, byte(rng.Uint32()))
	}
	return text
}

func bindDocuments(r *reprise.Registry) {
	reprise.Bind(r, typeset, func(_ context.Context, d document) (reprise.Raw, error) { return d.text(), nil })
	reprise.Bind(r, proofread, func(_ context.Context, text reprise.Raw) (bool, error) {
		var d document
		err := json.NewDecoder(bytes.NewReader(text)).Decode(&d)
		return err == nil && bytes.Equal(text, d.text()), nil
	})
	reprise.Bind(r, publish, func(o *reprise.Orchestration, d document) (reprise.Raw, error) {
		text, err := typeset.Call(o, d)
		if err != nil {
			return nil, err
		}
		if intact, err := proofread.Call(o, text); err != nil || !intact {
			return nil, errors.Join(errFatal, err)
		}
		return text, nil
	})
}

// publishing is a run of publish whose start was acknowledged.
type publishing struct {
	ref api.InstanceRef
	document
}

// publishDocuments starts one run after the other until ctx ends, and purges most of them.
func (c *client) publishDocuments(ctx context.Context) {
	for i := 0; pause(ctx, time.Duration(c.rng.IntN(4000))*time.Millisecond); i++ {
		d := document{c.rng.Uint64() >> 12, 1<<10 + c.rng.IntN(8<<10)}
		if i%longEvery == 1 {
			d.Bytes += decision.RowBytes
		}
		input, _ := json.Marshal(d) // it has only numbers
		identity := c.identity()
		p := publishing{api.InstanceRef{Hub: "sim", ID: history.InstanceID("document-" + identity.ID)}, d}
		start := api.StartRequest{Instance: p.ref, Execution: c.newExecution(), Name: publish.Name(), Input: input, Identity: identity}
		err, _ := c.ask(&start.Identity, func(ctx context.Context, node caller) error {
			start.Execution = tried(start.Execution)
			_, err := node.StartInstance(ctx, start)
			return err
		})
		if err != nil {
			continue
		}
		if i%keptEvery == 1 || !c.readAndPurge(p) {
			c.mu.Lock()
			c.published = append(c.published, p)
			c.mu.Unlock()
		}
	}
}

// readAndPurge returns false if the run has not ended soon, and so must still exist.
func (c *client) readAndPurge(p publishing) bool {
	var got api.Instance
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		got, err = node.Wait(ctx, api.WaitRequest{Instance: p.ref, Ended: true, Payloads: true})
		return err
	})
	if err != nil {
		return false
	}
	c.checkDocument(p, got, nil)
	purge := api.PurgeRequest{Instance: p.ref, Identity: c.identity()}
	_, _ = c.ask(&purge.Identity, func(ctx context.Context, node caller) error { // nobody asks for the run again
		_, err := node.Purge(ctx, purge, false)
		return err
	})
	return true
}

// checkDocuments reads the documents that were not purged (G57).
func (l *workload) checkDocuments() {
	c := l.client(0, 57)
	for _, p := range l.published {
		if !l.enough() {
			got, err := c.awaitEnd(p.ref)
			l.checkDocument(p, got, err)
		}
	}
}

func (l *workload) checkDocument(p publishing, got api.Instance, err error) {
	if err != nil || got.Status != history.Completed || !bytes.Equal(got.Output, p.text()) {
		l.complain("G57: %s is %v with %d bytes that are not its document of %d bytes: %v, failure %+v", p.ref.ID, got.Status, len(got.Output), p.Bytes, err, got.Failure)
	}
}

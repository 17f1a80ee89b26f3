package calls

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// File is the file of a data directory in which a router keeps what it knows.
const File = "calls"

const fileVersion = 1

// stored is the content of [File].
type stored struct {
	Version int
	Codes   []storedCode `json:",omitempty"`
	Drops   []*drop      `json:",omitempty"`
}

type storedCode struct {
	Host
	Gone time.Time `json:",omitzero"`
}

// load takes the code that was there at the end of the previous process for code that has just stopped.
func (r *Router) load() error {
	r.drops.all = make(map[history.Work]*drop)
	b, err := r.cfg.Load()
	if err != nil || len(b) == 0 {
		return err
	}
	var s stored
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	if s.Version != fileVersion {
		return fmt.Errorf("the file %q has the unknown version %d", File, s.Version)
	}
	codes := make(map[codeKey]*code)
	for _, c := range s.Codes {
		gone := cmp.Or(c.Gone, r.unseen.left)
		c.Stopping = true
		codes[c.key()] = &code{Host: c.Host, id: rollout.ReleaseID(c.Code), left: gone, gone: gone, final: r.cfg.Dev}
	}
	r.index.Store(newIndex(codes))
	for _, d := range s.Drops {
		if d != nil && d.Instances != nil {
			r.drops.all[d.work()] = d
		}
	}
	return nil
}

func (r *Router) saveSoon() {
	chans.Signal(r.unsaved)
}

// Run stores each change, until the node ends.
func (r *Router) Run() {
	saved, _ := r.cfg.Load() // New has reported the error
	for running := true; running; {
		select {
		case <-r.cfg.Ctx.Done():
			running = false
		case <-r.unsaved:
		}
		b, err := r.encode()
		if err == nil && !bytes.Equal(b, saved) {
			err = r.cfg.Store(b)
		}
		if err != nil {
			r.cfg.Log.Warn("could not store which releases of your code the node knows", "error", err)
			continue
		}
		saved = b
	}
	r.indexing.Lock()
	defer r.indexing.Unlock()
	r.stopTimer() // it would keep the node in memory
}

// encode returns the same bytes for the same knowledge, and nothing for none.
func (r *Router) encode() ([]byte, error) {
	s := stored{Version: fileVersion}
	for _, c := range r.index.Load().codes {
		if !c.final && c.Node != r.cfg.Self && len(c.Activities)+len(c.Orchestrators)+len(c.Entities) > 0 {
			s.Codes = append(s.Codes, storedCode{c.Host, c.gone})
		}
	}
	slices.SortFunc(s.Codes, func(a, b storedCode) int { return cmp.Compare(fmt.Sprint(a.key()), fmt.Sprint(b.key())) })
	r.drops.mu.Lock()
	defer r.drops.mu.Unlock()
	for _, d := range r.drops.all {
		if time.Since(d.Last) < dropShown {
			s.Drops = append(s.Drops, d)
		}
	}
	slices.SortFunc(s.Drops, func(a, b *drop) int { return cmp.Or(a.First.Compare(b.First), cmp.Compare(a.Name, b.Name)) })
	if len(s.Codes)+len(s.Drops) == 0 {
		return nil, nil
	}
	return json.Marshal(s)
}

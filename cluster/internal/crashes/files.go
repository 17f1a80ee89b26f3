package crashes

import (
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/reprise-run/reprise/cluster/internal/lastwords"
)

// The files in the data directory. Neither is synced.
const (
	notesFile = "running"
	casesFile = "suspects"
)

// formVersion is the version of [form]. Cases of other versions are ignored.
const formVersion = 1

// form is the file of cases, and a message between nodes.
type form struct {
	Version int
	Cases   []record `json:",omitempty"`
	WantAll bool     `json:",omitempty"` // the answer should have all cases
}

func encode(cases []record, wantAll bool) ([]byte, error) {
	return json.Marshal(form{Version: formVersion, Cases: cases, WantAll: wantAll})
}

func decode(b []byte) (f form, err error) {
	if err := json.Unmarshal(b, &f); err != nil {
		return form{}, fmt.Errorf("decode suspects: %w", err)
	}
	if f.Version != formVersion {
		return form{}, fmt.Errorf("decode suspects: unknown version %d", f.Version)
	}
	return f, nil
}

// ProcessID identifies the process of a node for [Guard.Lost].
func ProcessID(process uint64) string { return strconv.FormatUint(process, 16) }

// Open reads the cases of a node, and adds what its previous process was running. A node must start even if its
// disk is full or these files are torn, so Open only logs errors.
func Open(cfg Config) *Guard {
	g := &Guard{
		cfg: cfg, notes: &notes{process: ProcessID(cfg.Process), log: cfg.Log},
		changed: make(chan struct{}, 1), stage: make(chan struct{}, 1),
		ledger: ledger{cases: make(map[Subject]*dossier)}, alone: make(map[Subject]note),
	}
	if err := g.load(); err != nil {
		cfg.Log.Warn("could not read which code has ended processes", "error", err)
	}
	file, previous, err := lastwords.Open(cfg.FS, cfg.FS.PathJoin(cfg.Dir, notesFile))
	g.notes.report(err)
	g.notes.file, g.died = file, previous.Died
	g.mu.Lock()
	for _, b := range previous.Notes {
		var n note
		if err := json.Unmarshal(b, &n); err != nil {
			cfg.Log.Warn("could not read a note of the previous process", "error", err)
			continue
		}
		g.accuse(n, "node "+cfg.Node)
	}
	g.judge()
	g.mu.Unlock()
	if previous.Died {
		cfg.Log.Warn("the previous process of this node ended without a stop", "suspects", len(previous.Notes))
		g.notes.want()
		g.save()
	}
	return g
}

// PeerDied is called when the process of another node has ended without a stop. Its work may come here next.
func (g *Guard) PeerDied() { g.notes.want() }

// Close tells the next process that this one has stopped.
func (g *Guard) Close() error { return g.notes.close() }

func (g *Guard) load() error {
	b, err := lastwords.Load(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, casesFile))
	if err != nil || len(b) == 0 {
		return err
	}
	f, err := decode(b)
	for _, r := range f.Cases { // not judged yet: the notes may renew an old case
		g.ledger.merge(r)
	}
	return err
}

// save writes the cases, and returns their version. Only one goroutine may call it.
func (g *Guard) save() uint64 {
	g.mu.Lock()
	cases, version := g.ledger.since(0), g.ledger.version
	g.mu.Unlock()
	if err := g.write(cases); err != nil {
		g.cfg.Log.Warn("could not save which code has ended processes", "error", err)
	}
	return version
}

func (g *Guard) write(cases []record) (err error) {
	var b []byte
	if len(cases) > 0 {
		if b, err = encode(cases, false); err != nil {
			return err
		}
	}
	return lastwords.Save(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, casesFile), b)
}

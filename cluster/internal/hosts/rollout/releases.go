package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// methodReleases returns all sightings that a node knows.
var methodReleases = rpc.Declare[rpc.None, []byte]("entities/releases", rpc.Verbatim)

const (
	// ReleasesFile has [Releases.Encode] in a data directory.
	ReleasesFile = "entity-releases"
	// Beyond these bounds, what has been absent longest is forgotten.
	maxReleases    = 32 // of one name
	maxEntityNames = 4096
	// together is the time within which the order of two releases may be chance, as in a new cluster.
	together = 10 * time.Second
	// revertWithin is how long a shape must be absent until its return is a removal of fields, and no revert.
	revertWithin = 7 * 24 * time.Hour
)

// Releases knows in which order the releases of each entity's code have appeared, on nodes and Go workers, and when
// each was last seen. Nodes store and exchange that with the names of an [Index]. It is safe for concurrent use.
type Releases struct {
	changed func()

	mu      sync.RWMutex            // guards the fields below
	known   map[nameHash][]sighting // the oldest first
	unsaved bool
}

// nameHash stands for the name of an entity, because that must not be readable in an encrypted backup.
type nameHash struct {
	Hash    uint64
	OfNodes bool // whose code serves all task hubs
}

func hashOf(hub history.TaskHub, entity string) nameHash {
	return nameHash{xxhash.Sum64String(string(hub) + "\x00" + entity), hub == ""}
}

// Release is the code of an entity on a node or Go worker.
type Release struct {
	Code  string
	Shape uint64 // of its state; 0: it is not known
}

// sighting is what is remembered of a release. It is stored and sent.
type sighting struct {
	ID, Shape   uint64
	First, Last time.Time
	Present     bool // then Last is now
}

// sightings are those of one name. They are stored and sent.
type sightings struct {
	Name     nameHash
	Releases []sighting
}

// ReleaseID returns the number under which the code of a node or Go worker is known. It is stored with entities.
func ReleaseID(code string) uint64 { return xxhash.Sum64String(code) }

// Older returns the releases that appeared before the writer of an entity's state, or whose shape appeared before
// the writer's.
// One that appeared together with the writer counts as older if it was there before the entity, or
// if the entity was there before all releases, as in data of release 0.4.
// For [contract.UnknownWriter], each release may be the writer.
func (r *Releases) Older(work history.Work, writer uint64, created time.Time) (older []uint64) {
	r.mu.RLock()
	all := slices.Concat(r.known[hashOf(work.Hub, work.Name)], r.known[hashOf("", work.Name)])
	r.mu.RUnlock()
	slices.SortFunc(all, byFirst)
	writers := all
	if i := indexOf(all, writer); i >= 0 {
		writers = all[i : i+1]
	} else if writer != contract.UnknownWriter {
		return nil
	}
	since := make(map[uint64]time.Time, len(all))
	for i, s := range all {
		since[s.ID] = shapeSince(all[:i], s)
	}
	precedes := func(a, b time.Time) bool {
		return a.Before(b) || a.Sub(b) < together && (created.Before(all[0].First) || a.Before(created))
	}
	for _, s := range all {
		if slices.ContainsFunc(writers, func(w sighting) bool {
			return s.ID != w.ID && (precedes(s.First, w.First) || s.Shape != w.Shape && precedes(since[s.ID], since[w.ID]))
		}) {
			older = append(older, s.ID)
		}
	}
	return older
}

// shapeSince returns since when releases have had the shape of s, without a long gap.
func shapeSince(earlier []sighting, s sighting) time.Time {
	since := s.First
	for _, e := range slices.Backward(earlier) {
		if s.Shape != 0 && e.Shape == s.Shape && (e.Present || since.Sub(e.Last) < revertWithin) {
			since = e.First
		}
	}
	return since
}

func (s sighting) absent() time.Duration {
	if s.Present {
		return 0
	}
	return max(time.Since(s.Last), 1)
}

func indexOf(all []sighting, id uint64) int {
	return slices.IndexFunc(all, func(s sighting) bool { return s.ID == id })
}

// ObserveNodes is called after the code of nodes has changed. read returns their releases by the names of entities.
func (x *Index) ObserveNodes(read func() map[string][]Release) {
	x.observing.Lock()
	defer x.observing.Unlock()
	present := make(map[name]*binders)
	for entity, codes := range read() {
		present[name{Kind: history.EntityWork, Name: entity}] = &binders{releases: codes}
	}
	x.Releases.observe(present, true)
}

// observe notes what all nodes run now, or else all Go workers.
func (r *Releases) observe(present map[name]*binders, ofNodes bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now().Round(0)
	running := make(map[nameHash][]Release)
	for n, b := range present {
		if n.Kind == history.EntityWork {
			running[hashOf(n.Hub, n.Name)] = b.releases
		}
	}
	for n, all := range r.known {
		for i, s := range all {
			is := func(c Release) bool { return ReleaseID(c.Code) == s.ID }
			if s.Present && n.OfNodes == ofNodes && !slices.ContainsFunc(running[n], is) {
				all[i].Present, all[i].Last, r.unsaved = false, now, true
			}
		}
	}
	for n, codes := range running {
		for _, c := range codes {
			all, s := r.known[n], sighting{ID: ReleaseID(c.Code), Shape: c.Shape, First: now, Last: now, Present: true}
			if i := indexOf(all, s.ID); i >= 0 && all[i].Present {
				continue
			}
			if len(all) > 0 && !now.After(all[len(all)-1].First) { // this clock may be behind
				s.First = all[len(all)-1].First.Add(1)
			}
			r.add(n, s)
		}
	}
	r.settle()
}

// add joins a sighting with what is known. Call with mu held.
func (r *Releases) add(n nameHash, s sighting) {
	all := r.known[n]
	if i := indexOf(all, s.ID); i < 0 {
		all = append(all, s)
	} else {
		known := &all[i]
		if s.First.Before(known.First) {
			known.First = s.First
		}
		if s.Last.After(known.Last) {
			known.Last = s.Last
		}
		known.Present, known.Shape = known.Present || s.Present, cmp.Or(known.Shape, s.Shape)
	}
	if len(all) > maxReleases {
		slices.SortFunc(all, byAbsence)
		all = all[:maxReleases]
	}
	slices.SortFunc(all, byFirst)
	r.known[n], r.unsaved = all, true
}

func byFirst(a, b sighting) int { return a.First.Compare(b.First) }

func byAbsence(a, b sighting) int { return cmp.Compare(a.absent(), b.absent()) }

// settle keeps the bound of the names, and has changes saved. The gateway bounds the names of connected workers.
// Call with mu held.
func (r *Releases) settle() {
	if !r.unsaved {
		return
	}
	defer r.changed()
	if len(r.known) <= maxEntityNames {
		return
	}
	latest := func(n nameHash) sighting { return slices.MinFunc(r.known[n], byAbsence) }
	for _, n := range slices.SortedFunc(maps.Keys(r.known), func(a, b nameHash) int { return byAbsence(latest(a), latest(b)) })[maxEntityNames:] {
		if !latest(n).Present {
			delete(r.known, n)
		}
	}
}

// Encode returns all that is known; nothing if there are no names.
func (r *Releases) Encode() ([]byte, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.known) == 0 {
		return nil, nil
	}
	var all []sightings
	for n, releases := range r.known {
		all = append(all, sightings{n, releases})
	}
	return msgpack.Marshal(all)
}

// merge adds what another process has known. What was present for it counts as seen now, so the time in which
// the cluster was down does not count as an absence.
func (r *Releases) merge(encoded []byte) error {
	var all []sightings
	if err := msgpack.Unmarshal(encoded, &all); err != nil {
		return fmt.Errorf("decode the releases of entities: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, of := range all {
		for _, s := range of.Releases {
			if s.Present {
				s.Present, s.Last = false, time.Now()
			}
			r.add(of.Name, s)
		}
	}
	r.settle()
	return nil
}

// save stores what has changed, so that it survives a power cut.
func (r *Releases) save(replace func(file string, content []byte) error) error {
	mark := func(unsaved bool) (was bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		was, r.unsaved = r.unsaved, unsaved
		return was
	}
	if !mark(false) {
		return nil
	}
	b, err := r.Encode()
	if err == nil {
		err = replace(ReleasesFile, b)
	}
	if err != nil {
		mark(true)
	}
	return err
}

package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A record names the releases of the user's code that have worked for its run, for people and for [history.Filter].
// Of these names, routing uses only [Record].Home; see also releases.go.

// ReleaseNames has those names. They stay when the run continues as new or is rewound.
type ReleaseNames struct {
	// Last names the release that ran the orchestrator last.
	Last string
	// Others have run earlier turns, attempts or children. The slice is not changed in place.
	Others []string
}

// maxOtherReleases bounds [ReleaseNames].Others. The oldest one makes room.
const maxOtherReleases = 16

// RanBy notes the release that has run the orchestrator. Its name may be empty.
func (n *ReleaseNames) RanBy(release string) (changed bool) {
	before := n.Last
	if before == release {
		return false
	}
	n.Last = release
	n.Others = slices.DeleteFunc(slices.Clone(n.Others), func(other string) bool { return other == release })
	n.TouchedBy(before)
	return true
}

// TouchedBy notes a release that has done other work for the run.
func (n *ReleaseNames) TouchedBy(release string) (changed bool) {
	if release == "" || n.hasRelease(release) {
		return false
	}
	all := append(slices.Clip(n.Others), release)
	n.Others = all[max(len(all)-maxOtherReleases, 0):]
	return true
}

// WriteReleases stores a record in which only the releases have changed. The run keeps its place in the lists.
func WriteReleases(s Store, a Address, r *Record) { s.Set(a.RecordKey(), r.Encode()) }

func (n *ReleaseNames) hasRelease(release string) bool {
	return n.Last == release || slices.Contains(n.Others, release)
}

// allReleases returns what a child tells its parent.
func (n *ReleaseNames) allReleases() []string {
	if n.Last == "" {
		return n.Others
	}
	return append(slices.Clip(n.Others), n.Last)
}

// noteReleaseNames notes the release of a turn, and those of the children whose outcomes it takes.
func (n *ReleaseNames) noteReleaseNames(t *Turn) error {
	if t.Episode.Release != 0 {
		n.RanBy(t.Episode.ReleaseName)
	}
	for _, m := range t.Messages {
		switch m.Event.Body.(type) {
		case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
			note, err := m.Event.Note()
			if err != nil {
				return err
			}
			for _, release := range note.Releases {
				n.TouchedBy(release)
			}
		}
	}
	return nil
}

// noteHome sets [Record].Home.
func (r *Record) noteHome(t Turn) {
	switch e := &t.Episode; {
	case e.Release == 0: // no code has run
	case e.OnGoWorker && r.staysWithReleaseIn(t):
		r.Home = e.ReleaseName
	case !e.OnGoWorker || e.ReleaseName != r.Home: // a child with old rules keeps only its parent's
		r.Home = ""
	}
}

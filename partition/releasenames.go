package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A record names the releases of the user's code that have worked for its run, for people and for [history.Filter].
// Of these names, routing uses only [Record].Home; see also releases.go.

// maxOtherReleases bounds [Record].OtherReleases. The oldest one makes room.
const maxOtherReleases = 16

// RanBy notes the release that has run the orchestrator. Its name may be empty.
func (r *Record) RanBy(release string) (changed bool) {
	before := r.Release
	if before == release {
		return false
	}
	r.Release = release
	r.OtherReleases = slices.DeleteFunc(slices.Clone(r.OtherReleases), func(other string) bool { return other == release })
	r.TouchedBy(before)
	return true
}

// TouchedBy notes a release that has done other work for the run.
func (r *Record) TouchedBy(release string) (changed bool) {
	if release == "" || r.hasRelease(release) {
		return false
	}
	all := append(slices.Clip(r.OtherReleases), release)
	r.OtherReleases = all[max(len(all)-maxOtherReleases, 0):]
	return true
}

// WriteReleases stores a record in which only the releases have changed. The run keeps its place in the lists.
func WriteReleases(s Store, a Address, r *Record) { s.Set(a.RecordKey(), r.Encode()) }

func (r *Record) hasRelease(release string) bool {
	return r.Release == release || slices.Contains(r.OtherReleases, release)
}

// allReleases returns what a child tells its parent.
func (r *Record) allReleases() []string {
	if r.Release == "" {
		return r.OtherReleases
	}
	return append(slices.Clip(r.OtherReleases), r.Release)
}

// noteReleaseNames notes the release of a turn, and those of the children whose outcomes it takes.
func (r *Record) noteReleaseNames(t *Turn) error {
	if t.Episode.Release != 0 {
		r.RanBy(t.Episode.ReleaseName)
	}
	for _, m := range t.Messages {
		switch m.Event.Body.(type) {
		case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
			note, err := m.Event.Note()
			if err != nil {
				return err
			}
			for _, release := range note.Releases {
				r.TouchedBy(release)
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

package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// archives writes ended instances to the archives of their task hubs, so that retention can purge them. One
// archive is written at a time.
//
// An archive may be on a disk that is full, or that does not answer. Then nothing is purged in the task hubs
// that use it. All others go on.
type archives struct {
	*base
	known    map[string]archive // by directory
	writing  *archiveWritten    // retention waits for it; nil: for none
	giveUpAt time.Duration      // when that ends, by the loop's uptime
}

// archive is what the leader knows of a directory.
type archive struct {
	has map[partition.Ended]bool // instances that can be purged
	// Nothing is written before retryAt, by the loop's uptime. [never]: before the archive answers.
	retryAt time.Duration
}

const (
	// archivedPerFile is how many instances go into one file. The files of a page are written in parallel.
	archivedPerFile = 256
	// archivePatience is how long retention waits for an archive before it goes on with other task hubs.
	archivePatience = time.Minute
	// archiveRetry is the pause after an archive could not be written.
	archiveRetry = time.Minute
)

// write writes instances to an archive, outside of the loop. Nothing waits for the goroutine when the
// leadership ends, because the disk may not answer. The next leader then writes the same instances again.
func (ar *archives) write(dir string, due []partition.Ended) {
	w := &archiveWritten{instances: due, dir: dir}
	ar.writing, ar.giveUpAt = w, ar.uptime+archivePatience
	refs := make([]api.InstanceRef, len(due))
	for i, e := range due {
		refs[i] = api.InstanceRef{Hub: e.Hub, ID: e.ID}
	}
	go func() {
		files := slices.Collect(slices.Chunk(refs, archivedPerFile))
		w.err = inParallel(len(files), func(i int) error { return ar.cfg.Archive(ar.ctx, dir, files[i]) })
		_ = ar.inputs.push(w, internalInputs) // or the leadership is over
	}()
}

// giveUp stops to wait for an archive that does not answer. Its goroutine stays, and there is no other one
// for the same directory.
func (ar *archives) giveUp() {
	w := ar.writing
	ar.writing, ar.known[w.dir] = nil, archive{retryAt: never}
	ar.logger.Warn("an archive did not answer, so nothing is purged in the task hubs that use it", "dir", w.dir, "hub", w.instances[0].Hub, "waited", archivePatience)
}

// archiveWritten says that instances are in an archive, or why not.
type archiveWritten struct {
	instances []partition.Ended
	dir       string
	err       error
}

func (w *archiveWritten) handle(l *loop) error {
	ar := &l.retention.archives
	if ar.writing == w {
		ar.writing = nil
		l.retention.pacer.End(l.cfg.Background, l.elapsed(), 0) // the purges use up the credit
	} else { // retention has gone on, and must come back
		l.retention.settingsChanged()
	}
	if w.err != nil {
		ar.known[w.dir] = archive{retryAt: l.uptime + archiveRetry}
		l.logger.Warn("could not write an archive, so nothing was purged", "dir", w.dir, "hub", w.instances[0].Hub, "error", w.err, "next try in", archiveRetry)
		return nil
	}
	has := make(map[partition.Ended]bool)
	for _, e := range w.instances {
		has[e] = true
	}
	ar.known[w.dir] = archive{has: has}
	return nil
}

func (*archiveWritten) fail() {}

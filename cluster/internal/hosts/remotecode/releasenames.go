package remotecode

import (
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// releaseError is an error that the code of one release has caused. Several hosts may be asked, and only one of their
// errors counts, so it carries the release.
type releaseError struct {
	error
	id   uint64
	name string
}

func (e releaseError) Unwrap() error { return e.error }

// addRelease adds the release of a Go worker, or else of a node, to its episode or to its error.
func (e *Executor) addRelease(w *history.Worker, node peer.NodeID, episode *history.Episode, err error) error {
	if err != nil && !causedByCode(err) {
		return err
	}
	id, name := e.Cluster.ReleaseOf(w, node), e.Cluster.ReleaseName(w, node)
	if err != nil {
		return releaseError{err, id, name}
	}
	episode.Release, episode.ReleaseName, episode.OnGoWorker = id, name, w != nil
	return nil
}

func causedByCode(err error) bool {
	_, tooLarge := errors.AsType[tooLargeError](err)
	return tooLarge || errors.Is(err, contract.ErrPanicked) || errors.Is(err, contract.ErrCodec) || errors.Is(err, contract.ErrEndsProcess) || unfit(err)
}

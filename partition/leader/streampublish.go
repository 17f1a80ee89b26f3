package leader

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// streamFullError says that an orchestrator has published more than its streams take.
type streamFullError string

func (e streamFullError) Error() string { return string(e) }

// episode is recorded in place of the one that has published too much.
func (e streamFullError) episode() history.Episode {
	return endEpisode(&history.ExecutionCompleted{Status: history.Failed, Failure: e.failure()})
}

// failure makes the saga of a parent undo the run. The type alone does not, because histories have skipped such runs.
func (e streamFullError) failure() *history.Failure {
	return &history.Failure{Type: history.FailureStreamFull, NonRetriable: true, MayHaveActed: true, Message: string(e)}
}

// whyNotPublished returns a [streamFullError] if the items of an episode cannot be recorded. err means that this is
// not known.
func (ep *episodes) whyNotPublished(in *loadedInstance, published []history.Published) (why, err error) {
	if len(published) == 0 {
		return nil, nil
	}
	reason, err := partition.WhyNotPublished(&ep.state, in.addr, in.record, published, ep.cfg.streamBytes())
	if reason == "" {
		return nil, err
	}
	return streamFullError(reason), nil
}

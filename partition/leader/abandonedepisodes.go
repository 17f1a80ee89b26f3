package leader

import (
	"errors"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// parkAbandoned parks an instance whose job got an [contract.ErrNoLocal].
func (pk *parking) parkAbandoned(j *job) error {
	cause := partition.LocalActivityUnbound
	switch {
	case errors.Is(j.err, contract.ErrCodec):
		cause = partition.CodecFailed
		if !contract.ReasonOf(j.err).Code.IsOfType() {
			pk.trials.planCodecRound()
		}
	case errors.Is(j.err, contract.ErrPanicked):
		cause = partition.Panicked
	case errors.Is(j.err, contract.ErrMismatch):
		cause = partition.Nondeterministic
	}
	return pk.parkAfter(j, parkedBy(j.instance, cause, j.err))
}

// anyProgram stands in the row of a parked instance in place of the programs, if they say nothing about its next
// trial. Each round of [trials] includes such an instance.
const anyProgram = "any program"

// The pause between two rounds of trials of the instances whose codec has failed. It doubles while some are left.
const (
	firstCodecPause   = time.Second
	longestCodecPause = time.Minute
)

// codecRounds says when those instances are tried again. Rounds leave out those that lack a field: only a change of
// the releases helps them, and each trial may repeat a local activity.
type codecRounds struct {
	pause time.Duration // 0: no round is planned
	next  time.Duration // by the loop's uptime
}

func (tr *trials) planCodecRound() {
	if tr.codec.pause == 0 {
		tr.codec = codecRounds{firstCodecPause, tr.uptime + firstCodecPause}
	}
}

func (tr *trials) codecRoundDue() time.Duration {
	if tr.codec.pause == 0 {
		return never
	}
	return tr.codec.next
}

func (tr *trials) beginCodecRound() error {
	ranges, err := tr.rangesIn(partition.ParkedRange(tr.cfg.Partition, partition.CodecFailed))
	for _, r := range ranges {
		r.ofCodecRound = true
	}
	tr.add(ranges)
	pause := min(2*tr.codec.pause, longestCodecPause)
	if len(ranges) == 0 {
		pause = 0
	}
	tr.codec = codecRounds{pause, tr.uptime + pause}
	return err
}

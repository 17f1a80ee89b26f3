package contract

import (
	"errors"
	"hash/crc32"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A step on a Go worker can take one trip. The leader sends an attempt with an [Invitation]. After the activity, the
// worker runs the episode that the leader would ask for next, and sends that [EarlyEpisode] with the result. The
// leader uses it in place of a call if its request is the one that the worker has foreseen. Otherwise it takes the
// result alone; the worker's copy then has another mark than the leader expects, and is replayed.

// Invitation describes the episode that follows if an attempt succeeds, and nothing else happens meanwhile. The zero
// value invites to none.
type Invitation struct {
	Name    string
	Version string `msgpack:",omitempty"`
	// Episodes, Mark and Level are those of the request.
	Episodes int64
	Mark     uint64
	Level    int
	// Clock is the partition's clock when the attempt was sent, in nanoseconds since 1970. The worker adds the time
	// since it got the attempt, and takes its own clock if that is later.
	Clock int64
	// Within is how soon the attempt must end.
	Within time.Duration
}

// EarlyEpisode answers an [Invitation].
type EarlyEpisode struct {
	// From and Level are those of the invitation. From is 0 if the worker has not tried, and its copy is unchanged.
	From  uint64
	Level int
	// Episode is empty if the try has failed, or took too long. Mark is that of the copy afterwards.
	Episode []byte `msgpack:",omitempty"`
	Mark    uint64
	// PassesOn has the indexes of the decisions whose payload is left out, because it is the result of the attempt.
	PassesOn []int `msgpack:",omitempty"`
	// Clock is the time that the code has seen. The partition's clock may be ahead of it by Slack at most.
	Clock int64
	Slack time.Duration
}

const (
	// MaxEarlyBytes bounds [EarlyEpisode].Episode.
	MaxEarlyBytes = 1 << 20
	// MaxSlack bounds [EarlyEpisode].Slack.
	MaxSlack = time.Second
	// NamedBytes is the size from which on a payload is named instead of sent, if the other side has it.
	NamedBytes = 4 << 10
)

// Time returns the time that the code has seen.
func (e *EarlyEpisode) Time() time.Time { return time.Unix(0, e.Clock).UTC() }

// Bytes returns the memory that it holds.
func (e *EarlyEpisode) Bytes() int { return len(e.Episode) + 8*len(e.PassesOn) }

// Foresees reports whether the worker has run what a request asks of the copy with a mark. The leader answers for
// the events.
func (e *EarlyEpisode) Foresees(r *EpisodeRequest, mark uint64) bool {
	plain := !r.LetFail && !r.Untried && !r.NeedsVersion && !r.NeedsSetup && !r.Guarded && r.TooLarge == "" && r.Overrun == nil && r.NewFields == nil && r.Kept == nil
	return plain && len(e.Episode) > 0 && mark != 0 && e.From == mark && e.Level == r.FormatLevel
}

// ErrNotKept refuses an [EpisodeRequest] that is Tentative.
var ErrNotKept = errors.New("the execution is not kept as expected, or costs too much to replay")

// OfferedEpisode is an early episode that fits the events of a request.
type OfferedEpisode struct {
	EarlyEpisode
	// Used is set by the executor if it has answered with this episode. The turn then gets its time.
	Used bool
}

// SentResult says that an event of a request has the result of an attempt, which a Go worker still has.
type SentResult struct {
	Index   int // in Arrived
	Attempt AttemptID
	Process string `msgpack:"-"` // of the worker
}

// Checksum tells a payload from others with the same name.
type Checksum struct {
	Bytes int
	CRC   uint32
}

// ChecksumOf returns the checksum of a payload.
func ChecksumOf(p history.Payload) Checksum { return Checksum{len(p), crc32.Checksum(p, castagnoli)} }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

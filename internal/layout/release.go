package layout

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Release is the release of this program. docs/reference/releases.md has the commit of each one.
const Release = "0.6"

// FormatLevel is the newest level of stored and sent forms that this program knows: 1 is that of
// release 0.0, 2 that of 0.1, 3 that of 0.2, 4 that of 0.3, 5 that of 0.4, 6 that of 0.5, 7 that of 0.6. The level of a
// cluster is [Layout].FormatLevel. It rises to a new level only when every node knows that. CONTRIBUTING.md says when
// to raise this number.
const FormatLevel = 7

// BackupLevel is the first format level with backups: partitions take part in cuts, and leaders know
// that their partition was restored. An older node would execute requests of the old cluster again.
const BackupLevel = 2

// ManagementLevel is the first format level with lists of instances, and with instances that are
// suspended or rewound. An older leader would not keep these rows and fields right.
const ManagementLevel = 3

// ScheduleLevel is the first format level with schedules, and with entities that follow the
// orchestrations that they start. An older node could not read the messages between the two.
const ScheduleLevel = 4

// KeptChildLevel is the first format level at which children keep their generated IDs in a rewind. An older
// node could not read the event that lists them.
const KeptChildLevel = 4

// ConsoleLevel is the first format level with what the console reads: overviews, timelines, previews, details
// of entities and pulses. An older node would refuse an outcome that has its attempts, and would ignore the
// filter for top-level orchestrations.
const ConsoleLevel = 4

// WorkerLevel is the first format level with workers of the Durable Task protocol.
const WorkerLevel = 4

// RolloutLevel is the first format level with the forms that carry work through a rollout of the user's code.
const RolloutLevel = 5

// EffectsLevel is [history.EffectsLevel].
const EffectsLevel = history.EffectsLevel

// firstLevel is the level of the programs that do not name one.
const firstLevel = 1

// LevelOf returns the level that a node has named in a message. Release 0.0 names none.
func LevelOf(named int) int { return max(named, firstLevel) }

// ErrNewerFormat: a newer version of the program wrote what was read.
var ErrNewerFormat = errors.New("data directory has a newer format")

// TooOldError says that a program does not know the format level of its cluster. It is an
// [ErrNewerFormat].
type TooOldError struct{ Cluster, Known int }

func (e *TooOldError) Error() string {
	return fmt.Sprintf("the cluster has format level %d, and this program knows only levels up to %d; start this node with the newer release that the other nodes run", e.Cluster, e.Known)
}

func (e *TooOldError) Is(target error) bool { return target == ErrNewerFormat }

// CheckLevel returns a [TooOldError] if a program that knows the levels up to known must not work
// with the layout.
func (l *Layout) CheckLevel(known int) error {
	if l.FormatLevel > known {
		return &TooOldError{l.FormatLevel, known}
	}
	return nil
}

// WithFormatLevel returns the layout with a higher format level; l itself if it has that.
func (l *Layout) WithFormatLevel(level int) *Layout {
	return l.with(func(next *Layout) { next.FormatLevel = max(l.FormatLevel, level) })
}

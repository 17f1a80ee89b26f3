package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// memoryLines lets instances wait for the memory of their next job, outside of the places for jobs. Light jobs and
// heavy ones each have a line and a pool. The first instance of a line waits in the queue of its pool, where the
// partitions of the node take turns.
//
// It also parks the instances for which the node has too little memory, counts them, and tries them again.
type memoryLines struct {
	*base
	instances *instances
	parking   *parking
	readers   *readers

	light, heavy []memoryWait
	granted      need // for the job that is about to start

	parked    int           // instances
	noRoom    int64         // how many instances were parked with [partition.NoRoom] when they were counted
	nextCount time.Duration // by the loop's uptime, like nextTry
	nextTry   time.Duration
	tries     int
}

// memoryWait is an instance that waits for memory.
type memoryWait struct {
	instance *loadedInstance
	need     need
}

// bytesForJob returns the memory that a job needs for its messages and for the state of its entity.
func bytesForJob(messages []*message, state int64) int64 {
	for _, m := range messages {
		state += int64(bytesOf(m))
	}
	return messageCopies * state
}

// admit gives a job its memory and the payloads of its messages. If it returns false, the caller must put the
// messages back, and call [memoryLines.wait].
func (ml *memoryLines) admit(in *loadedInstance, j *job, state int64) (bool, error) {
	ml.passGrant(j)
	if !j.claim.grow(ml.needFor(in, j, state)) {
		return false, nil
	}
	err := ml.instances.restorePayloads(in, j.messages)
	if err != nil {
		j.claim.end()
	}
	return err == nil, err
}

// passGrant gives a new job the memory for which its instance has waited, if it has.
func (ml *memoryLines) passGrant(j *job) {
	if ml.granted.pool != nil {
		j.claim.held, ml.granted = ml.granted, need{}
		j.claim.extend(ml.cfg.Limits.Stuck)
	}
}

// wait lets an instance wait for the memory that its job has lacked. If too many wait, it waits in the state.
func (ml *memoryLines) wait(in *loadedInstance, j *job) error {
	n, _ := j.claim.lacks()
	omitPayloads(in.messages)
	if j.queries == nil {
		in.wantsTurn, in.queriesFirst = true, false // queries must see the turn that has not happened
		if in.maxMessages > 0 {
			in.maxMessages = len(j.messages) // the limit rises only with a turn
		}
	}
	line := ml.lineOf(n)
	if len(*line) >= ml.instances.runnable.limit() {
		in.refuseQueries(fmt.Errorf("%w: too many instances wait for memory", api.ErrOverloaded))
		ml.instances.checkIdle(in)
		if !in.wantsTurn {
			return nil
		}
		return ml.instances.retryLater(in)
	}
	in.queued, in.inLine = true, true
	ml.readers.memoryWaits.Store(in.ref, ml.now)
	if *line = append(*line, memoryWait{in, n}); len(*line) == 1 {
		ml.ask(n)
	}
	return nil
}

func (ml *memoryLines) lineOf(n need) *[]memoryWait {
	if n.pool == ml.cfg.Memory.Replays {
		return &ml.heavy
	}
	return &ml.light
}

// ask asks for the memory of the first instance of a line.
func (ml *memoryLines) ask(n need) {
	inputs := ml.inputs
	n.pool.TakeLater(n.bytes, func() {
		if err := inputs.push(memoryGrant(n), internalInputs); err != nil { // the leadership has ended
			n.give()
		}
	})
}

// memoryGrant is an input: the first instance of a line has got its memory.
type memoryGrant need

func (g memoryGrant) fail() { need(g).give() }

// handle starts the job at once. In the queue for a place, it would keep the memory from others.
func (g memoryGrant) handle(l *loop) error {
	ml := &l.memoryLines
	line := ml.lineOf(need(g))
	in := (*line)[0].instance
	(*line)[0], *line = memoryWait{}, (*line)[1:]
	if len(*line) > 0 {
		ml.ask((*line)[0].need)
	}
	ml.readers.memoryWaits.Delete(in.ref)
	in.queued, in.inLine = false, false
	ml.granted = need(g)
	defer func() {
		ml.granted.give() // unless a job has taken it
		ml.granted = need{}
	}()
	if ml.spaceFor(in.ref.Hub).now == NoSpace || ml.holdsTurns() {
		ml.instances.queue(in)
		return nil
	}
	if l.episodes.startQueries(in) {
		return nil
	}
	return l.episodes.startTurn(in, l.workerLines.lineFor(in))
}

// park parks an instance whose execution does not fit. Each new leader tries it again.
func (ml *memoryLines) park(in *loadedInstance, why error) error {
	if ml.parked == 0 {
		ml.nextTry, ml.tries = ml.uptime+firstMemoryTry, 0
	}
	ml.noRoom = -1
	return ml.parking.parkAs(in, partition.ParkedForMemory(why.Error()), nil)
}

// firstMemoryTry is when a leader tries the parked instances again; the pauses then double. The heap may have grown
// for another reason while they were replayed.
const firstMemoryTry = time.Minute

// due: the parked instances are counted when their number may have changed, at most once a second.
func (ml *memoryLines) due() time.Duration {
	at := never
	if ml.cfg.Memory.Total > 0 && ml.noRoom != ml.state.Counts.Parked[partition.NoRoom] {
		at = ml.nextCount
	}
	if ml.parked > 0 {
		at = min(at, max(ml.nextTry, firstMemoryTry))
	}
	return at
}

// step counts the parked instances, and tries them again if it is time.
func (ml *memoryLines) step() error {
	p := partition.ParkedForMemory("")
	if ml.parked > 0 && ml.uptime >= max(ml.nextTry, firstMemoryTry) {
		ml.tries++
		ml.nextTry = ml.uptime + firstMemoryTry<<min(ml.tries, maxDoublings)
		ml.parking.scanWaitingForRoom(p.Name, parkedScan{}, nil)
	}
	ml.parked, ml.noRoom, ml.nextCount = 0, ml.state.Counts.Parked[partition.NoRoom], ml.uptime+time.Second
	from, to := partition.ParkedNameRange(ml.cfg.Partition, p)
	return ml.state.Scan(from, to, func(_, _ []byte) bool {
		ml.parked++
		return true
	})
}

package memory

const (
	// Minimum is the smallest budget that a node keeps. With less, it has the shares of this one.
	Minimum = 128 << 20
	// Unlimited is the size of a nil [Pool]. It can be multiplied by 1,000 without an overflow.
	Unlimited = 1 << 53
	// maxGuessedStores bounds the stores of an embedded node for which nobody has set a limit.
	maxGuessedStores = 256 << 20
	// largestPayload is history.MaxPayloadBytes, and forLargePayloads the budget that the manual demands for such ones.
	largestPayload, forLargePayloads = 32 << 20, 512 << 20
)

// Budget is the memory of one node, divided into shares. Copies of it have the same pools. In the zero
// Budget, the pools have no limit, and each size of 0 stands for the default of its part.
//
// The shares that can be full for long add up to less than Total. The rest is for the program, for garbage, and
// for the copies of a payload that exist while it is encoded or decoded. Requests and Reads bound those.
type Budget struct {
	// Total is the whole budget in bytes.
	Total int64
	// Limit says where Total comes from, if the budget is that of a node.
	Limit Limit

	// BlockCache and MemTables are for both stores together.
	BlockCache, MemTables int64
	// Transit is for log entries and messages on their way to other nodes and to the disk.
	Transit int64
	// LeaderCache is for each small cache of one leader. Divide leaves it 0, because it depends on the partitions.
	LeaderCache int64
	// Executions is for the executions that are kept between their episodes.
	Executions int64
	// Heap tells how much they hold.
	Heap *Heap

	// Replays counts the histories that are being replayed.
	Replays *Pool
	// LightReplays counts the jobs that need little, so that they do not wait behind those in Replays.
	LightReplays *Pool
	// Instances counts the instances that leaders have loaded, with their messages and the states of entities.
	Instances *Pool
	// Attempts counts the inputs and results of attempts.
	Attempts *Pool
	// Calls counts the calls of clients with their small requests. Requests counts large requests while they are
	// handled, and Waits those of calls that wait for an instance.
	Calls, Requests, Waits *Pool
	// Reads counts the longest row for each read that may find a payload. Answers counts large answers until they are sent.
	Reads, Answers *Pool
	// ToWorkers counts what waits to be sent to Go workers. FromWorkers counts their large messages while they are read,
	// and large results until they are recorded. Attempts has those, too, but cannot make a worker wait.
	ToWorkers, FromWorkers *Pool
}

// Budget returns the budget within a limit.
func (l Limit) Budget() Budget {
	b := Divide(l.Bytes)
	b.Limit, b.Heap.alone = l, l.WholeProcess
	if l.Source == FromMachine && !l.WholeProcess {
		// The program may need most of the machine, and unlike the other shares, these fill up without any load.
		b.BlockCache, b.MemTables = min(b.BlockCache, maxGuessedStores/2), min(b.MemTables, maxGuessedStores/2)
	}
	return b
}

// Divide returns the budget for a total in bytes.
func Divide(total int64) Budget {
	part := min(max(total, Minimum), Unlimited) / 32
	b := Budget{
		Total:        total,
		BlockCache:   2 * part,
		MemTables:    2 * part,
		Transit:      2 * part,
		Executions:   3 * part,
		Replays:      NewPool(3 * part),
		LightReplays: NewPool(part),
		Instances:    NewPool(2 * part),
		Attempts:     NewPool(3 * part),
		Calls:        NewPool(4 * part),
		Requests:     NewPool(2 * part),
		Waits:        NewPool(2 * part),
		Reads:        NewPool(4 * part),
		Answers:      NewPool(part),
		ToWorkers:    NewPool(part),
		FromWorkers:  NewPool(max(3*part, minFromWorkers(total))),
	}
	b.Heap = newHeap(b)
	return b
}

// minFromWorkers has room for two of the largest payloads, so that one slow worker holds up no other. A smaller budget
// can afford only one of them, or two of half the size.
func minFromWorkers(total int64) int64 {
	if total < forLargePayloads {
		return largestPayload + 1<<20
	}
	return 2*largestPayload + 1<<20
}

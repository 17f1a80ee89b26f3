package workers

import (
	"container/list"
	"sync"

	"github.com/reprise-run/reprise/internal/contract"
)

// keptExecutions keeps executions between their episodes, so that a step encodes only its new events. It is safe
// for concurrent use.
type keptExecutions struct {
	mu    sync.Mutex // guards the fields below
	byKey map[contract.ExecutionKey]*list.Element
	order list.List // of *execution, the least recently used first
	bytes int
	limit int
}

// maxKeptBytes bounds the kept executions of a node with much memory.
const maxKeptBytes = 128 << 20

func newKeptExecutions() *keptExecutions {
	return &keptExecutions{limit: maxKeptBytes, byKey: make(map[contract.ExecutionKey]*list.Element)}
}

// bytes returns about how much memory an execution takes.
func (x *execution) bytes() int {
	return 1024 + cap(x.past) + 16*(len(x.children)+len(x.unknown)+len(x.timers)) + 128*len(x.events.all) + x.calls.Bytes() + x.steps.Bytes() + x.heldBytes()
}

// take removes an execution and returns it; nil if it is not there.
func (k *keptExecutions) take(key contract.ExecutionKey) *execution {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.remove(k.byKey[key])
}

func (k *keptExecutions) put(x *execution) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.remove(k.byKey[x.key])
	if x.bytes() > k.limit { // it would evict all others, and then itself
		return
	}
	k.byKey[x.key] = k.order.PushBack(x)
	for k.bytes += x.bytes(); k.bytes > k.limit; {
		k.remove(k.order.Front())
	}
}

func (k *keptExecutions) forgetEpoch(partition uint32, epoch uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for key, e := range k.byKey {
		if key.Partition == partition && key.Epoch == epoch {
			k.remove(e)
		}
	}
}

// remove removes an element, which may be nil. Call with mu held.
func (k *keptExecutions) remove(e *list.Element) *execution {
	if e == nil {
		return nil
	}
	x := k.order.Remove(e).(*execution)
	delete(k.byKey, x.key)
	k.bytes -= x.bytes()
	return x
}

package goroutine

import (
	"runtime"
	"sync"
	"testing"
)

func TestEachGoroutineKeepsItsOwnID(t *testing.T) {
	var seen sync.Map
	var begun, ended sync.WaitGroup
	begun.Add(100)
	for range 100 {
		ended.Go(func() {
			id := Current()
			if _, taken := seen.LoadOrStore(id, true); taken || id == 0 {
				t.Errorf("the ID %d is 0 or belongs to another goroutine", id)
			}
			begun.Done()
			begun.Wait()
			if later := currentAt(1000); later != id {
				t.Errorf("the ID changed from %d to %d when the stack grew", id, later)
			}
		})
	}
	ended.Wait()
}

func currentAt(depth int) ID {
	if depth > 0 {
		return currentAt(depth - 1)
	}
	runtime.Gosched()
	return Current()
}

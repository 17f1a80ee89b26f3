package wrong

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

func goroutines(o *reprise.Orchestration, wg *sync.WaitGroup, group *errgroup.Group) {
	go shop.Pay(o, "a")                   // want `starts a goroutine: go statement; use o.Go`
	wg.Go(func() {})                      // want `goroutine: sync.WaitGroup.Go`
	group.Go(func() error { return nil }) // want `goroutine: errgroup.Group.Go -> go statement`
	inBackground()                        // want `goroutine: wrong.inBackground -> go statement`
}

func inBackground() { go backOff() }

func channels(o *reprise.Orchestration) {
	c := make(chan int, 1) // want `uses a Go channel: make\(chan int, 1\); use reprise.Channel`
	c <- 1                 // want `channel: send to c`
	<-c                    // want `channel: receive from c`
	close(c)               // want `channel: close`
	for range c {          // want `channel: receive from c`
	}
}

func selects(o *reprise.Orchestration, c chan int) {
	select { // want `selects on Go channels: select statement; use reprise.Race`
	case <-c:
		_ = time.Now() // want `clock`
	case <-time.After(time.Hour):
	}
	offer(c)  // want `wrong.offer -> select statement`
	select {} // want `select statement`
}

func offer(c chan int) {
	select {
	case c <- 1:
	default:
	}
}

type service struct {
	sync.RWMutex
	ctx context.Context
}

func (s *service) locks(o *reprise.Orchestration, mu *sync.Mutex, l sync.Locker, wg *sync.WaitGroup, once *sync.Once) {
	mu.Lock() // want `uses a lock: sync.Mutex.Lock; use reprise.Mutex`
	defer mu.Unlock()
	s.RLock()          // want `lock: sync.RWMutex.RLock`
	l.Lock()           // want `lock: sync.Locker.Lock`
	wg.Wait()          // want `lock: sync.WaitGroup.Wait`
	once.Do(func() {}) // want `lock: sync.Once.Do`
}

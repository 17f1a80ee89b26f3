package workers

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// connectAs connects a worker with the threads that the node assumes for an SDK: one for Java, six for Python.
func (n *testNode) connectAs(agent string) (*link, <-chan *durabletask.WorkItem) {
	items, _ := n.connect()
	n.pool.mu.Lock()
	defer n.pool.mu.Unlock()
	l := n.pool.links[testCaller.Hub][0]
	l.window = windowOf(agent, 200)
	l.rest()
	return l, items
}

// hand gives the worker an attempt.
func (n *testNode) hand(items <-chan *durabletask.WorkItem, id string, timeout time.Duration) (results <-chan contract.ActivityResult, answer func()) {
	results, _ = n.attempt(history.InstanceID(id), timeout)
	token := (<-items).GetCompletionToken()
	return results, func() { n.complete(id, token) }
}

func expectTimeout(t *testing.T, results <-chan contract.ActivityResult, after time.Duration) {
	t.Helper()
	if r := <-results; r.Failure == nil || r.Failure.Type != history.FailureTimeout || r.Ran < after || r.Ran > after+time.Second {
		t.Errorf("the attempt ended after %v with %v, want a timeout after %v", r.Ran, r.Failure, after)
	}
}

func TestTimeoutBeginsWhenTheThreadIsFree(t *testing.T) {
	type stream = <-chan *durabletask.WorkItem
	for name, occupy := range map[string]func(*testNode, *link, stream) (free func()){
		"an attempt that has timed out": func(n *testNode, _ *link, items stream) func() {
			_, answer := n.hand(items, "slow", 6*time.Second)
			return answer
		},
		"an operation": func(n *testNode, l *link, _ stream) func() {
			n.pool.mu.Lock()
			defer n.pool.mu.Unlock()
			l.places[history.EntityWork] <- struct{}{}
			le := n.pool.lend(context.Background(), l, &item{Work: history.Work{Kind: history.EntityWork}}, time.Hour, func(reply) {})
			l.queue, le.sent = nil, true
			l.backlog.add(le)
			return func() { n.pool.end(le, reply{}) }
		},
		"an activity after a lost answer": func(n *testNode, _ *link, items stream) func() {
			lost, _ := n.hand(items, "lost", 0)
			_, answer := n.hand(items, "overtakes", 0)
			answer()
			<-lost
			time.Sleep(longestPause) // until it gets the activity again
			_, answer = n.hand(items, "slow", 0)
			return answer
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t)
				n.pool.cfg.OperationTimeout = time.Minute
				l, items := n.connectAs("grpc-java")
				time.Sleep(time.Minute) // the stream is not new any more
				free := occupy(n, l, items)
				results, _ := n.hand(items, "probe", 6*time.Second)
				time.Sleep(2 * time.Minute) // it waits in the worker
				free()
				expectTimeout(t, results, 2*time.Minute+6*time.Second)
			})
		})
	}
}

func TestTimeoutEndsAnAttemptOnAWorkerThatNeverAnswers(t *testing.T) {
	const timeout = 6 * time.Second
	for name, c := range map[string]struct {
		ahead []time.Duration // their timeouts
		after time.Duration
	}{
		"behind an earlier stream":    {nil, 30*time.Second + timeout},
		"behind one that timed out":   {[]time.Duration{timeout}, 30*time.Second + timeout + 5*time.Minute + timeout},
		"behind one without timeouts": {[]time.Duration{0}, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t)
				n.pool.cfg.OperationTimeout = time.Minute
				_, items := n.connectAs("grpc-java")
				for _, timeout := range c.ahead {
					n.hand(items, "ahead", timeout)
				}
				results, _ := n.hand(items, "a", timeout)
				expectTimeout(t, results, c.after)
			})
		})
	}
}

func TestProbeThatWaitsHasNotTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		_, items := n.connectAs("grpc-java")
		n.hand(items, "long", 0)
		results, cancel := n.attempt("probe", time.Second)
		time.Sleep(2 * time.Second) // it waits in the worker
		if left := n.pool.TimeLeft()[contract.AttemptID{Hub: testCaller.Hub, Instance: "probe"}]; left < time.Hour {
			t.Errorf("it has %v left, want no end in sight", left)
		}
		cancel()
		if r := <-results; r.Failure == nil || r.Failure.Type != history.FailureCanceled {
			t.Errorf("it ended with %v, want it canceled", r.Failure)
		}
	})
}

// timeOfBatch returns how long a Python worker needs for 600 activities. Each tenth takes quick, the others between
// usual and twice that.
func timeOfBatch(t *testing.T, threads int, quick, usual, timeout time.Duration) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.pool.cfg.OperationTimeout = time.Minute
		_, items := n.connectAs("grpc-python")
		queue, random, began := make(chan func(), defaultItems), rand.New(rand.NewPCG(1, 1)), time.Now()
		var running sync.WaitGroup
		for range threads {
			running.Go(func() {
				for run := range queue {
					run()
				}
			})
		}
		done := func(r contract.ActivityResult, _ <-chan struct{}) {
			if r.Failure != nil {
				t.Error(r.Failure)
			}
		}
		for i := range 600 {
			id, takes := fmt.Sprint(i), usual
			if i%10 == 0 {
				takes = quick
			}
			takes += time.Duration(random.Int64N(int64(takes)))
			task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: history.InstanceID(id)}, Timeout: timeout}
			for synctest.Wait(); n.pool.TakeActivity(task, done) == nil; synctest.Wait() {
				time.Sleep(usual / 50) // until it may have room
			}
			token := (<-items).GetCompletionToken()
			queue <- func() {
				time.Sleep(takes) // the activity
				n.complete(id, token)
			}
		}
		close(queue)
		running.Wait()
		took = time.Since(began)
	})
	return took
}

func TestTimeoutsHardlySlowDownUnevenActivities(t *testing.T) {
	for _, c := range []struct {
		threads      int
		quick, usual time.Duration
	}{
		{32, time.Second, time.Second}, {32, 10 * time.Millisecond, time.Second}, {32, 10 * time.Second, 10 * time.Second},
		{100, 10 * time.Millisecond, 5 * time.Second}, {6, 10 * time.Millisecond, time.Second},
	} {
		with, without := timeOfBatch(t, c.threads, c.quick, c.usual, 2*c.usual), timeOfBatch(t, c.threads, c.quick, c.usual, 0)
		if with > without*5/4 {
			t.Errorf("%+v: they take %v with a timeout, and %v without", c, with, without)
		}
	}
}

// The outcome of the attempt is held back while its lease lasts, so that a refund cannot overtake it.
func TestStoppingWorkerHasItsGraceForAnAttemptThatHasTimedOut(t *testing.T) {
	for _, c := range []struct {
		beats int
		want  time.Duration
	}{
		{0, lastWorkerGrace},
		{40, 40*time.Second + beatGrace},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			items, disconnect := n.connect()
			began, lasted := time.Now(), make(chan time.Duration, 1)
			task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub}, Timeout: 6 * time.Second}
			n.pool.TakeActivity(task, func(_ contract.ActivityResult, returned <-chan struct{}) {
				go func() {
					<-returned
					lasted <- time.Since(began)
				}()
			})
			<-items
			disconnect()
			for range c.beats {
				time.Sleep(time.Second) // between heartbeats
				n.pool.renewAnywhere(history.AttemptToken{Hub: testCaller.Hub})
			}
			if got := (<-lasted).Round(time.Second); got != c.want {
				t.Errorf("%d heartbeats: the lease lasted %v, want %v", c.beats, got, c.want)
			}
		})
	}
}

package workers

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// step gives an episode to the only worker.
func (n *testNode) step() <-chan reply {
	replies := make(chan reply, 1)
	if !n.pool.tryStart(n.t.Context(), runRequest{n.pool.listHere(testCaller.Hub)[0].ID, testEpisode()}, func(r reply) { replies <- r }) {
		n.t.Fatal("the worker did not take the step")
	}
	return replies
}

// The worker gets an activity, a step and another activity, and dies.
func TestOnlyWhatMayHaveBegunIsBlamedForADeath(t *testing.T) {
	for name, c := range map[string]struct {
		lives  time.Duration
		blamed [3]bool
	}{
		"at once":              {0, [3]bool{true, true, true}},
		"while the step waits": {time.Minute, [3]bool{true, false, false}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			items, disconnect := n.connect()
			first, _ := n.attempt("first", 0)
			<-items
			step := n.step()
			<-items
			last, _ := n.attempt("last", 0)
			<-items
			time.Sleep(c.lives) // of simulated time
			disconnect()
			if got := [3]bool{(<-first).WorkerDied, (<-step).Gone, (<-last).WorkerDied}; got != c.blamed {
				t.Errorf("%s: blamed are %v, want %v", name, got, c.blamed)
			}
		})
	}
}

// Its late answer could be taken for that of the next item, so its stream must end. But its activity goes first.
func TestWorkerWithoutTokensIsDisconnectedAfterItsActivities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		l, step := n.pool.links[testCaller.Hub][0], n.step()
		<-items
		results, _ := n.attempt("a", 0)
		<-items
		if r := <-step; r.Refusal == "" || r.Gone || l.ctx.Err() != nil {
			t.Errorf("the step ends with %+v, and the stream with %v", r, l.ctx.Err())
		}
		if n.pool.TakeActivity(contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub}}, nil) != nil {
			t.Error("the worker got another activity")
		}
		n.complete("a", "")
		<-l.ctx.Done()
		if r := <-results; r.Lost || !errors.Is(context.Cause(l.ctx), ErrSilent) {
			t.Errorf("the activity ends with %+v, and the stream with %v", r, context.Cause(l.ctx))
		}
	})
}

func TestWindowFollowsWhatAWorkerShows(t *testing.T) {
	for name, c := range map[string]struct {
		threads     int
		takes       time.Duration
		least, most int
	}{
		"one at a time":                {1, 2 * time.Second, 8, 8},
		"one short activity at a time": {1, 50 * time.Millisecond, 10, 64},
		"a pool":                       {20, time.Second, 20, 128},
		"all at once, short":           {defaultItems, 100 * time.Millisecond, defaultItems, defaultItems},
		"all at once, long":            {defaultItems, time.Hour / 2, defaultItems, defaultItems},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			items, _ := n.connect()
			queue := make(chan *durabletask.WorkItem, defaultItems)
			for range c.threads {
				go func() {
					for m := range queue {
						select {
						case <-time.After(c.takes):
							n.complete(m.GetActivityRequest().GetOrchestrationInstance().GetInstanceId(), m.GetCompletionToken())
						case <-t.Context().Done():
						}
					}
				}()
			}
			defer close(queue)
			for i, until := 0, time.Now().Add(min(15*c.takes+2*time.Second, 30*time.Second)); time.Now().Before(until); i++ {
				task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: history.InstanceID(fmt.Sprint(i))}}
				if n.pool.TakeActivity(task, func(contract.ActivityResult, <-chan struct{}) {}) != nil {
					queue <- <-items
				} else {
					time.Sleep(50 * time.Millisecond) // of simulated time, until it may have room
				}
			}
			if got := n.pool.listHere(testCaller.Hub)[0].Limits[history.ActivityWork]; got < c.least || got > c.most {
				t.Errorf("%s: it gets %d activities, want %d to %d", name, got, c.least, c.most)
			}
		})
	}
}

func TestFewerEventsKeepAStartWithItsRewind(t *testing.T) {
	first, start, rewind, event := history.OrchestratorStarted{}, &history.ExecutionStarted{}, &history.ExecutionRewound{}, &history.EventRaised{}
	for _, c := range []struct {
		bodies []history.Body
		want   int
	}{
		{[]history.Body{first, event}, 0},
		{[]history.Body{first, event, event, event}, 1},
		{[]history.Body{first, start, rewind}, 0},
		{[]history.Body{first, start, rewind, event}, 2},
	} {
		var arrived []history.Event
		for _, body := range c.bodies {
			arrived = append(arrived, history.Event{Body: body})
		}
		if got := fewerEvents(arrived); got != c.want {
			t.Errorf("of %v the next try takes %d, want %d", arrived, got, c.want)
		}
	}
}

// A worker that has connected again may still run the activities of its earlier stream.
func TestHeartbeatTimeoutAwaitsTheFirstAnswerOfAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		ended := make(chan contract.ActivityResult, 2)
		begin := func(id history.InstanceID) (token string) {
			n.pool.TakeActivity(contract.ActivityTask{
				Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: id}, Tags: map[string]string{"reprise.heartbeat-timeout": "1s"},
				Options: &history.TaskOptions{HeartbeatTimeout: time.Second},
			}, func(r contract.ActivityResult, _ <-chan struct{}) { ended <- r })
			return (<-items).GetCompletionToken()
		}
		first := begin("queued")
		time.Sleep(time.Minute) // it waits in the worker
		n.complete("queued", first)
		if r := <-ended; r.Failure != nil {
			t.Errorf("the attempt that has waited ends with %v", r.Failure)
		}
		begin("silent")
		if r := <-ended; r.Failure == nil || r.Failure.Type != history.FailureTimeout {
			t.Errorf("the silent attempt ends with %+v", r)
		}
	})
}

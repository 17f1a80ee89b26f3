//go:build long

package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Senders keep the lanes busy while a backup is taken. Most other messages, such as the result of a child, do no
// harm when they arrive twice. A sender numbers its signals, so each one that is lost, doubled or late shows.
const (
	sendersPerBackup = 6
	signalsPerSender = 30
)

var (
	sendNumbers = reprise.NewOrchestrator[int, reprise.None]("sim.send-numbers")
	numberList  = reprise.NewEntity[[]int]("sim.number-list")
	addNumber   = reprise.NewOperation[int, reprise.None](numberList, "add")
)

func bindSenders(r *reprise.Registry) {
	reprise.Bind(r, sendNumbers, func(o *reprise.Orchestration, signals int) (reprise.None, error) {
		for n := range signals {
			if err := addNumber.Signal(o, numberList.Key(string(o.InstanceID())), n); err != nil {
				return reprise.None{}, err
			}
			o.Sleep(20 * time.Millisecond) //reprisevet:ignore it goes on also after a cancellation
		}
		return reprise.None{}, nil
	})
	reprise.Bind(r, addNumber, func(_ *reprise.EntityContext, list *[]int, n int) (reprise.None, error) {
		*list = append(*list, n)
		return reprise.None{}, nil
	})
}

// startSenders starts senders, and gives them the time for their first signals.
func (c *client) startSenders(ctx context.Context) {
	for range sendersPerBackup {
		ref, ok := c.startBanking("sender-", sendNumbers.Name(), signalsPerSender)
		if !ok {
			return
		}
		c.mu.Lock()
		c.senders = append(c.senders, ref)
		c.mu.Unlock()
	}
	pause(ctx, 100*time.Millisecond)
}

// checkSenders checks that each signal of a sender has arrived once, and in order (G9).
func (l *workload) checkSenders() {
	c := l.client(0, 9)
	want := make([]int, signalsPerSender)
	for n := range want {
		want[n] = n
	}
	for _, ref := range l.senders {
		if l.enough() {
			return
		}
		if end, err := c.awaitEnd(ref); err != nil || end.Status != history.Completed {
			l.complain("G1: %s is %v; %v, failure %+v", ref.ID, end.Status, err, end.Failure)
		} else if got, err := c.awaitNumbers(ref); err != nil || !slices.Equal(got, want) {
			l.complain("G9: %s has sent the numbers below %d, but %v have arrived; %v", ref.ID, signalsPerSender, got, err)
		}
	}
}

// awaitNumbers waits up to healTime for the last signal of a sender, and returns all that have arrived.
func (c *client) awaitNumbers(sender api.InstanceRef) (got []int, err error) {
	for deadline := time.Now().Add(healTime); time.Now().Before(deadline); time.Sleep(time.Second) {
		err = c.readEntity(numberList.Key(string(sender.ID)).ID(), &got)
		if slices.Contains(got, signalsPerSender-1) {
			return got, err
		}
	}
	return got, errors.Join(errors.New("the last one is missing"), err)
}

//go:build long

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/exampletest"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

const rooms, messagesPerRoom, kills = 50, 200, 6

func TestMain(m *testing.M) { exampletest.Main(m, bind) }

// Nodes and workers die in turns while the rooms are busy. Each message is posted once, in the order of its room.
func TestEachMessageIsHandledOnceThroughKills(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and two workers")
	posted := map[string]chan Line{}
	for i := range rooms {
		posted[fmt.Sprint(i)] = make(chan Line, 2*messagesPerRoom)
	}
	lines, runs, killNow := 0, 0, make(chan struct{}, 2*kills)
	world := outside.Service{Happened: func(effect string) {
		var line Line
		if err := json.Unmarshal([]byte(strings.TrimPrefix(effect, "/lines ")), &line); err != nil {
			t.Error(err)
			return
		}
		if line.Number == 1 {
			runs++
		}
		if lines++; lines%(rooms*messagesPerRoom/(kills+2)) == 0 {
			killNow <- struct{}{}
		}
		posted[line.Room] <- line
	}}
	c, workers := exampletest.StartWithWorkers(t, exampletest.Serve(t, &world), 2)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	senders, ctx := errgroup.WithContext(ctx)
	for name, lines := range posted {
		senders.Go(func() error { return talk(ctx, c.Client, Room{Name: name, Idle: 20 * time.Millisecond}, lines) })
	}
	for i := range kills {
		select {
		case <-killNow:
		case <-ctx.Done():
			t.Fatal(senders.Wait())
		}
		victim := workers[i/2%len(workers)]
		if i%2 == 0 {
			victim = c.Nodes[i/2%len(c.Nodes)]
		}
		t.Logf("kill %d comes after %d messages", i+1, len(world.Effects()))
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		if err := victim.Start(exampletest.Context(t)); err != nil {
			t.Fatal(err)
		}
	}
	err := senders.Wait()
	exampletest.Equal(t, len(world.Effects()), rooms*messagesPerRoom, err)
	if t.Logf("%d runs have handled the messages", runs); runs < 5*rooms {
		t.Error("too few runs have ended")
	}
}

// talk sends bursts of messages, and checks that each is posted. It aims most bursts at the end of a run.
func talk(ctx context.Context, c *client.Client, room Room, posted <-chan Line) (err error) {
	const burst = 4
	var run client.Handle[int]
	for first := 0; first < messagesPerRoom; first += burst {
		for i := max(first-1, 0); i < first+burst; i++ { // it repeats the last message of the burst before
			if run, err = say(ctx, c, room, fmt.Sprint("m", i), fmt.Sprint(i)); err != nil {
				return fmt.Errorf("room %s, message %d: %w", room.Name, i, err)
			}
		}
		for i := first; i < first+burst; i++ {
			select {
			case line := <-posted:
				if line.Text != fmt.Sprint(i) {
					return fmt.Errorf("got %+v, want message %d", line, i)
				}
			case <-ctx.Done():
				return fmt.Errorf("room %s has not posted message %d: %w", room.Name, i, ctx.Err())
			}
		}
		if (first+burst)%(messagesPerRoom/5) != 0 {
			time.Sleep(rand.N(5 * room.Idle)) // before, during or after the last turn
		} else if _, err := run.Result(ctx); err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/history"
)

type Room struct {
	Name  string
	Idle  time.Duration // a run ends after this time without a message
	Lines int           // that this run has posted
}

type Line struct {
	Room   string
	Number int // in its run
	Text   string
}

var (
	Chat = reprise.NewOrchestrator[Room, int]("chat")
	Said = reprise.NewEvent[string]("said")
	Post = reprise.NewActivity[Line, int]("chat.post")
)

// chat posts messages until the room is idle, and returns their number.
func chat(o *reprise.Orchestration, room Room) (int, error) {
	for range 20 {
		text, ok, err := next(o, room.Idle)
		if err != nil || !ok {
			return room.Lines, err
		}
		room.Lines++
		if _, err := Post.Call(o, Line{room.Name, room.Lines, text}); err != nil {
			return 0, err
		}
	}
	return 0, Chat.ContinueAsNew(o, room) // keeps the history short; waiting messages stay
}

// next waits for a message. If it reports that there is none, the run may end.
func next(o *reprise.Orchestration, idle time.Duration) (string, bool, error) {
	text, err := reprise.WithTimeout(o, idle, Said.Receive(o))
	if errors.Is(err, reprise.ErrTimeout) {
		return Said.TryReceive(o) // one may have come just after the timer
	}
	return text, err == nil, err
}

// say returns when the message is stored. It does not replace a run that has failed: rewind that, so that it
// posts the messages that it still has.
func say(ctx context.Context, c *client.Client, room Room, id, text string) (client.Handle[int], error) {
	return client.RunAndRaise(ctx, c.WithMessageID(id), Chat, room, Said, text,
		client.StartOnce(reprise.InstanceID("chat-"+room.Name)), client.ReplaceExisting(history.Completed))
}

func bind(r *reprise.Registry, world outside.World) {
	reprise.Bind(r, Chat, chat)
	reprise.Bind(r, Post, func(ctx context.Context, line Line) (int, error) { return world.Post(ctx, "/lines", line) })
}

func main() {
	local.Run(bind, func(ctx context.Context, c *client.Client) (err error) {
		room := Room{Name: "lobby", Idle: time.Second}
		for _, burst := range [][]struct{ id, text string }{
			{{"m1", "Hello"}, {"m2", "Is anybody here?"}},
			{{"m2", "Is anybody here?"}, {"m3", "Goodbye"}}, // m2 comes twice
		} {
			var run client.Handle[int]
			for _, m := range burst {
				if run, err = say(ctx, c, room, m.id, m.text); err != nil {
					return err
				}
			}
			lines, err := run.Result(ctx)
			if err != nil {
				return err
			}
			fmt.Println("the run has ended; lines:", lines)
		}
		return nil
	})
}

//go:build long

package journeys

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	chat   = reprise.NewOrchestrator[int, none]("support.chat")
	answer = reprise.NewActivity[int, none]("model.answer", reprise.Retry(5, time.Millisecond))
	tokens = reprise.NewStream[string]("tokens")
)

const markup = "<img src=x onerror=alert(1)>"

// bindChat binds a chat that asks twice, each time after an event. The first attempt of the first answer fails as
// soon as the world outside does. The second answer has as many lines as the input says.
func bindChat(r *reprise.Registry) {
	reprise.Bind(r, answer, func(ctx context.Context, lines int) (_ none, err error) {
		for i := 0; i < lines && err == nil; i++ {
			err = tokens.Write(ctx, fmt.Sprintf("line %d.\n", i))
		}
		if lines > 0 {
			return none{}, err
		}
		if reprise.Attempt(ctx).Number > 1 {
			return none{}, errors.Join(tokens.Write(ctx, "It comes on "), tokens.Write(ctx, "Friday."))
		}
		for err = tokens.Write(ctx, "It comes on Monday "+markup); err == nil; err = callOutside(ctx, answer.Name()) {
			time.Sleep(25 * time.Millisecond) // the test is in another process
		}
		return none{}, err
	})
	reprise.Bind(r, chat, func(o *reprise.Orchestration, lines int) (none, error) {
		for _, n := range []int{0, lines} {
			if _, err := approved.Await(o); err != nil {
				return none{}, err
			}
			if err := tokens.Publish(o, "Thinking."); err != nil {
				return none{}, err
			}
			if _, err := answer.Call(o, n); err != nil {
				return none{}, err
			}
		}
		return none{}, nil
	})
}

// A person watches an answer come, be retracted, and come again; across a restart of the page's node.
func TestStreamPane(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	begin(s, chat, "chat-7", 6000, "approved")
	b := browse(t, s.url("instance?id=chat-7"))
	defer b.stays()()
	s.approve("chat-7")
	b.sees("#stream", "Thinking.", "Monday "+markup, "Live.")
	if b.count("#stream img") != 0 {
		t.Error("an item has become markup")
	}

	s.outside.breakOnly(answer.Name())
	b.sees("#stream", "Friday.")
	b.sees("#timeline", "1 failed attempt")
	const first = "Thinking.The attempt did not succeed. Its open items are retracted.It comes on Friday."
	shown := func() string { return eval[string](b, "document.querySelector('#stream pre').textContent") }
	if got := shown(); got != first {
		t.Errorf("the pane has %q", got)
	}
	b.admire("stream")

	b.sees("#why", "approved")
	must(t, s.Nodes[0].Kill())
	b.sees("#stream", "Not live.")
	must(t, s.Nodes[0].Start(t.Context()))
	b.sees("#stream", "Live.")
	if got := shown(); got != first {
		t.Errorf("after the restart, the pane has %q", got)
	}

	// The pane overflows before the next writer begins.
	eval[bool](b, "(p => { p.style.maxHeight = '4em'; p.scrollTop = p.scrollHeight })(document.querySelector('#stream pre')), true")
	s.approve("chat-7")
	b.sees("#stream", "line 5999.", "The stream has ended.", "Earlier items are left out")
	if items := eval[int](b, "document.querySelector('#stream pre').textContent.split('line').length - 1"); items > 5000 || items < 4990 {
		t.Errorf("the pane has %d items", items)
	}
	eventually(t, "the newest text is in view", func() (bool, any) {
		below := eval[float64](b, "(p => p.scrollHeight - p.scrollTop - p.clientHeight)(document.querySelector('#stream pre'))")
		return below < 8, below
	})

	b.sees("#status", "Completed")
	seesNextChat(s, b)
}

// An instance can end and be replaced between two updates of its page. Then only the pane learns of the end.
func TestStreamPaneAfterAnUnseenEnd(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	s.outside.breakOnly(answer.Name())
	begin(s, chat, "chat-7", 1, "approved")
	s.approve("chat-7")
	b := browse(t, s.url("instance?id=chat-7"))
	b.sees("#stream", "Friday.", "Live.")

	const missUpdates = "(parse => JSON.parse = text => ({ ...parse(text), main: undefined }))(JSON.parse), true"
	eval[bool](b, missUpdates)
	s.approve("chat-7")
	b.sees("#stream", "line 0.", "The stream has ended.")
	b.sees("#status", "Running")
	seesNextChat(s, b)
}

// seesNextChat replaces the chat that has ended, and waits until the pane follows.
func seesNextChat(s *shop, b *tab) {
	s.t.Helper()
	_, err := client.Run(s.t.Context(), s.client, chat, 1, client.WithID("chat-7"), client.ReplaceExisting(history.Completed))
	must(s.t, err)
	s.approve("chat-7")
	eventually(s.t, "the pane has only the stream of the new instance", func() (bool, any) {
		text := eval[string](b, "document.querySelector('#stream')?.innerText ?? ''")
		return strings.Contains(text, "Friday.") && !strings.Contains(text, "line"), text[max(0, len(text)-300):]
	})
}

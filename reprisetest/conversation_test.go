//go:build long

package reprisetest_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// chatPrompt is a conversation between fields that change.
type chatPrompt struct {
	Step     int
	Messages []string
	Left     int
}

// chatEnd is what the code has seen.
type chatEnd struct{ LongFrom, Bytes int }

const (
	chatSteps        = 60
	chatMessageBytes = 8000
)

// A conversation whose inputs have 14 MB together is stored in three times its size. The code, the activities and
// all who read the history see whole values: after a crash, a retry, a rewind, a fork and a restart, and in archives.
func TestConversationIsStoredOnce(t *testing.T) {
	rng, messages := rand.New(rand.NewPCG(1, 1)), make([]string, chatSteps+1)
	for i := range messages {
		text := make([]byte, chatMessageBytes)
		for j := range text {
			text[j] = byte('a' + rng.IntN(26))
		}
		messages[i] = string(text)
	}
	bothWays(t, func(t *testing.T, start starter) {
		chat := reprise.NewOrchestrator[string, chatEnd]("chat")
		model := reprise.NewActivity[chatPrompt, string]("model", reprise.Retry(2, time.Second))
		var repaired atomic.Bool
		r := reprise.NewRegistry()
		reprise.Bind(r, model, func(ctx context.Context, p chatPrompt) (string, error) {
			if !slices.Equal(p.Messages, messages[:p.Step]) || p.Left != chatSteps-p.Step {
				t.Errorf("step %d has got another conversation", p.Step)
			}
			if p.Step%10 == 0 && reprise.Attempt(ctx).Number == 1 || p.Left == 2 && !repaired.Load() {
				return "", reprise.NewError("refused", "the model is busy")
			}
			return messages[p.Step], nil
		})
		reprise.Bind(r, chat, func(o *reprise.Orchestration, first string) (end chatEnd, err error) {
			for all := []string{first}; len(all) <= chatSteps; {
				if end.LongFrom == 0 && o.ShouldContinueAsNew() { // a replay must count the inputs that it does not read
					end.LongFrom = len(all)
				}
				next, err := model.Call(o, chatPrompt{len(all), all, chatSteps - len(all)})
				if err != nil {
					return end, err
				}
				all, end.Bytes = append(all, next), end.Bytes+len(next)
			}
			return end, nil
		})
		n, ctx := start(t, r), t.Context()
		c := n.Client()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		// verify returns the position of the last input.
		verify := func(id history.InstanceID) (last int) {
			t.Helper()
			// The inputs of 45 steps and their results are the first to have 8 MiB.
			if end, err := client.Attach(c, chat, id).Result(ctx); err != nil || end != (chatEnd{46, chatSteps * chatMessageBytes}) {
				t.Fatalf("%s has ended with %+v, %v", id, end, err)
			}
			step, position := 0, 0
			for e, err := range c.History(ctx, id, "") {
				must(err)
				if position++; e.Body.Kind() == history.KindTaskScheduled {
					step, last = step+1, position
					if want, _ := json.Marshal(chatPrompt{step, messages[:step], chatSteps - step}); string(history.PayloadOf(e.Body)) != string(want) {
						t.Fatalf("the history of %s has another input for step %d", id, step)
					}
				}
			}
			if step != chatSteps {
				t.Fatalf("the history of %s has %d steps", id, step)
			}
			return last
		}

		h, err := client.Run(ctx, c, chat, messages[0], client.WithID("chat"))
		must(err)
		if _, err := h.Result(ctx); err == nil {
			t.Fatal("the conversation has not failed")
		}
		n.Crash()
		repaired.Store(true)
		must(h.Rewind(ctx, "the model is back"))
		last := verify("chat")
		_, err = c.ForkWith(ctx, "chat", last, forkAs("fork"))
		must(err)
		verify("fork")
		again, err := c.Restart(ctx, "fork", client.AllowRepeats(), client.AsNew("again"))
		must(err)
		verify(again)

		for _, q := range []timeline.LineQuery{{}, {From: timeline.LastPage, Limit: 5}, {From: 30, Limit: 1}, {Match: "completed", Limit: 3}} {
			whole := timeline.NewPager(q)
			for e, err := range c.History(ctx, "chat", "") {
				if must(err); !whole.Add(e) {
					break
				}
			}
			page, err := c.HistoryLines(ctx, "chat", q)
			must(err)
			if !slices.EqualFunc(page.Lines, whole.Page().Lines, func(a, b timeline.Line) bool { return a.Input == b.Input && a.Output == b.Output }) {
				t.Errorf("the lines for %+v show other payloads than the history has", q)
			}
		}
		hub, err := c.TaskHub(ctx)
		must(err)
		// Three instances and the execution before the rewind; a rewind and a fork each begin with a whole copy.
		if size := int64(chatSteps * chatMessageBytes); hub.Bytes > (3*3+2)*size {
			t.Errorf("conversations of %d bytes each have stored %d", size, hub.Bytes)
		}

		dir := t.TempDir()
		must(c.SetTaskHub(ctx, c.TaskHubName(), &history.HubSettings{Retain: history.Retention{Completed: time.Minute}, Archive: dir, PlainArchive: true}))
		time.Sleep(5 * time.Minute) // of simulated time, until the retention is over
		files, err := filepath.Glob(filepath.Join(dir, "*", "*", "*.gz"))
		must(err)
		lastInput, err := json.Marshal(chatPrompt{chatSteps, messages[:chatSteps], 0})
		must(err)
		archived := 0
		for _, file := range files {
			packed, err := os.ReadFile(file)
			must(err)
			z, err := gzip.NewReader(bytes.NewReader(packed))
			must(err)
			text, err := io.ReadAll(z)
			must(err)
			archived += bytes.Count(text, lastInput)
		}
		if archived != 3 {
			t.Errorf("the archives have the whole last input %d times, want 3", archived)
		}
	})
}

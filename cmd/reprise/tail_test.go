//go:build long

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/embedded"
)

// openChat starts a node with the orchestrator "chat", which waits for the event "go". Then its first attempt writes,
// and fails when fail is closed. The orchestrator "two" writes to two streams, and fails. The orchestrator "again"
// fails until it is rewound, and then waits for "go".
func openChat(t *testing.T, codec reprise.Codec, fail chan struct{}) (flag string) {
	r, tokens := reprise.NewRegistry(reprise.WithCodec(codec)), reprise.NewStream[string]("tokens")
	ask := reprise.NewActivity[string, string]("ask", reprise.Retry(2, time.Millisecond))
	reprise.Bind(r, ask, func(ctx context.Context, _ string) (string, error) {
		if reprise.Attempt(ctx).Number > 1 {
			return "", errors.Join(tokens.Write(ctx, "ri"), tokens.Write(ctx, "ght"))
		}
		err := tokens.Write(ctx, "wrong")
		select {
		case <-fail:
		case <-ctx.Done():
		}
		return "", errors.Join(err, reprise.NewError("refused", "cut off"))
	})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, string]("chat"), func(o *reprise.Orchestration, _ reprise.None) (string, error) {
		if _, err := reprise.NewEvent[reprise.None]("go").Await(o); err != nil {
			return "", err
		}
		return ask.Call(o, "")
	})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, string]("two"), func(o *reprise.Orchestration, _ reprise.None) (string, error) {
		return "", errors.Join(tokens.Publish(o, oddText), reprise.NewStream[[]int]("steps").Publish(o, []int{1}), errors.New("no luck"))
	})
	var failed atomic.Bool
	failsOnce := reprise.NewActivity[reprise.None, reprise.None]("fails-once")
	reprise.Bind(r, failsOnce, reprise.NoOutput(func(context.Context, reprise.None) error {
		if failed.Swap(true) {
			return nil
		}
		return reprise.NewError("refused", "no luck")
	}))
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, reprise.None]("again"), reprise.NoOutput(func(o *reprise.Orchestration, in reprise.None) error {
		if err := tokens.Publish(o, "before"); err != nil {
			return err
		}
		if _, err := failsOnce.Call(o, in); err != nil {
			return err
		}
		if err := tokens.Publish(o, " and"); err != nil {
			return err
		}
		_, err := reprise.NewEvent[reprise.None]("go").Await(o)
		return errors.Join(err, tokens.Publish(o, " after"))
	}))
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	n := orPanic(embedded.Start(t.Context(), config, r))
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return " --address " + n.APIAddr()
}

// screen is an output that tells when it first shows a text. It is safe for concurrent use.
type screen struct {
	mu      sync.Mutex
	text    bytes.Buffer
	awaited map[string]func()
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(p)
	for text, then := range s.awaited {
		if strings.Contains(s.text.String(), text) {
			delete(s.awaited, text)
			then()
		}
	}
	return len(p), nil
}

func TestTailFollows(t *testing.T) {
	fail := make(chan struct{})
	there := openChat(t, reprise.JSON, fail)
	exits(t, cli.ExitOK, "start chat --id a"+there)
	has(t, exits(t, cli.ExitOK, "tail a --no-wait"+there), `"a" has no streams`)

	var readers, waiting, wrong sync.WaitGroup
	follow := func(flags string, awaited map[string]func()) *screen {
		out := &screen{awaited: awaited}
		readers.Go(func() {
			if code := run(t.Context(), strings.Fields("tail a"+flags+there), nil, out, out); code != cli.ExitOK {
				t.Errorf("tail a%s: code %d", flags, code)
			}
		})
		return out
	}
	waiting.Add(3)
	wrong.Add(2)
	pipe := follow("", map[string]func(){"waiting": waiting.Done})
	live := follow(" --final=false", map[string]func(){"waiting": waiting.Done, "wrong": wrong.Done})
	lines := follow(" tokens -o json", map[string]func(){"so far": waiting.Done, "wrong": wrong.Done})
	waiting.Wait()
	exits(t, cli.ExitOK, "raise a go"+there)
	wrong.Wait()
	if got := exits(t, cli.ExitOK, "tail a --no-wait --final=false"+there); got != "wrong" {
		t.Errorf("the present end is behind %q", got)
	}
	close(fail)
	readers.Wait()

	const note = "reprise: \"a\" has no streams yet; waiting for the first one\n"
	for out, want := range map[*screen]string{
		pipe: note + "right",
		live: note + "wrong" + "reprise: RETRACTED: the last item of activity \"ask\"; its attempt did not succeed\nright",
	} {
		if got := out.text.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	var items []instances.ItemJSON
	for _, line := range strings.Split(strings.TrimSpace(lines.text.String()), "\n")[1:] {
		var item instances.ItemJSON
		if err := json.Unmarshal([]byte(line), &item); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		items = append(items, item)
	}
	if len(items) != 4 || !items[1].Retract || items[1].Task != items[0].Task || string(items[3].Value) != `"ght"` || items[3].Activity != "ask" {
		t.Fatalf("the lines are\n%s", &lines.text)
	}
	if got := exits(t, cli.ExitOK, "tail a --final=false --after="+string(items[2].Cursor)+there); got != "ght" {
		t.Errorf("after the cursor comes %q", got)
	}
	has(t, exits(t, cli.ExitOK, "status a"+there), "Stream tokens (items: 2)")
	has(t, exits(t, cli.ExitOK, "status a -o json"+there), `"streams": [ { "name": "tokens", "items": 2,`)
}

// The instance is rewound while a slow pipe takes what seemed to be the last item.
func TestTailSucceedsOnlyWithTheWholeText(t *testing.T) {
	for _, completesAt := range []string{"before", "and"} {
		there := openChat(t, reprise.JSON, nil)
		exits(t, cli.ExitEnded, "start again --id a --wait"+there)
		commands := map[string][]string{"before": {"rewind a"}}
		commands[completesAt] = append(commands[completesAt], "raise a go", "wait a")
		out := &screen{awaited: map[string]func(){}}
		for text, lines := range commands {
			out.awaited[text] = func() {
				for _, line := range lines {
					exits(t, cli.ExitOK, line+there)
				}
			}
		}
		code := run(t.Context(), strings.Fields("tail a"+there), nil, out, out)
		if got := out.text.String(); code != cli.ExitOK || got != "before and after" {
			t.Errorf("completes at %q: got %q and code %d", completesAt, got, code)
		}
	}
}

func TestTailChoosesAndDecrypts(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	exits(t, cli.ExitOK, "payload-key create "+key)
	there := openChat(t, orPanic(cli.PayloadCodec(key)), nil)
	withKey := there + " --payload-key " + key
	exits(t, cli.ExitEnded, "start two --id b --wait"+withKey)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"tail b" + there, cli.ExitUsage, "name one of these: steps, tokens"},
		{"tail b steps" + withKey, cli.ExitEnded, "[1] reprise:"},
		{"tail b steps --no-wait" + there, cli.ExitOK, "(encrypted) reprise: items are encrypted"},
		{"tail b stops --no-wait" + there, cli.ExitOK, "it has these: steps, tokens"},
		{"tail b steps --after nonsense" + there, cli.ExitRefused, "cursor"},
		{"tail none" + there, cli.ExitNotFound, "none"},
		{"tail" + there, cli.ExitUsage, "an instance ID"},
		{"tail b c d" + there, cli.ExitUsage, "at most one stream"},
	} {
		has(t, exits(t, c.code, c.line), c.want)
	}
	if got := exits(t, cli.ExitOK, "tail b tokens --no-wait --raw"+withKey); got != oddText {
		t.Errorf("with --raw: %q", got)
	}
	if got := exits(t, cli.ExitOK, "tail b tokens --no-wait"+withKey); got != cli.Escaped(oddText, "\n\t") {
		t.Errorf("got %q", got)
	}
}

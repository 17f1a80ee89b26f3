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
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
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
		return "", errors.Join(err, errors.New("cut off"))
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
		return errors.New("no luck")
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
	exits(t, exitOK, "start chat --id a"+there)
	has(t, exits(t, exitOK, "tail a --no-wait"+there), `"a" has no streams`)

	var readers, waiting, wrong sync.WaitGroup
	follow := func(flags string, awaited map[string]func()) *screen {
		out := &screen{awaited: awaited}
		readers.Go(func() {
			if code := run(t.Context(), strings.Fields("tail a"+flags+there), nil, out, out); code != exitOK {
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
	exits(t, exitOK, "raise a go"+there)
	wrong.Wait()
	if got := exits(t, exitOK, "tail a --no-wait --final=false"+there); got != "wrong" {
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
	var items []itemJSON
	for _, line := range strings.Split(strings.TrimSpace(lines.text.String()), "\n")[1:] {
		var item itemJSON
		if err := json.Unmarshal([]byte(line), &item); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		items = append(items, item)
	}
	if len(items) != 4 || !items[1].Retract || items[1].Task != items[0].Task || string(items[3].Value) != `"ght"` || items[3].Activity != "ask" {
		t.Fatalf("the lines are\n%s", &lines.text)
	}
	if got := exits(t, exitOK, "tail a --final=false --after="+string(items[2].Cursor)+there); got != "ght" {
		t.Errorf("after the cursor comes %q", got)
	}
	has(t, exits(t, exitOK, "status a"+there), "Stream tokens (items: 2)")
	has(t, exits(t, exitOK, "status a -o json"+there), `"streams": [ { "name": "tokens", "items": 2,`)
}

// The instance is rewound while a slow pipe takes what seemed to be the last item.
func TestTailSucceedsOnlyWithTheWholeText(t *testing.T) {
	for _, completesAt := range []string{"before", "and"} {
		there := openChat(t, reprise.JSON, nil)
		exits(t, exitEnded, "start again --id a --wait"+there)
		commands := map[string][]string{"before": {"rewind a"}}
		commands[completesAt] = append(commands[completesAt], "raise a go", "wait a")
		out := &screen{awaited: map[string]func(){}}
		for text, lines := range commands {
			out.awaited[text] = func() {
				for _, line := range lines {
					exits(t, exitOK, line+there)
				}
			}
		}
		code := run(t.Context(), strings.Fields("tail a"+there), nil, out, out)
		if got := out.text.String(); code != exitOK || got != "before and after" {
			t.Errorf("completes at %q: got %q and code %d", completesAt, got, code)
		}
	}
}

func TestTailChoosesAndDecrypts(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	exits(t, exitOK, "payload-key create "+key)
	there := openChat(t, orPanic(payloadCodec(key)), nil)
	withKey := there + " --payload-key " + key
	exits(t, exitEnded, "start two --id b --wait"+withKey)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"tail b" + there, exitUsage, "name one of these: steps, tokens"},
		{"tail b steps" + withKey, exitEnded, "[1] reprise:"},
		{"tail b steps --no-wait" + there, exitOK, "(encrypted) reprise: items are encrypted"},
		{"tail b stops --no-wait" + there, exitOK, "it has these: steps, tokens"},
		{"tail b steps --after nonsense" + there, exitRefused, "cursor"},
		{"tail none" + there, exitNotFound, "none"},
		{"tail" + there, exitUsage, "an instance ID"},
		{"tail b c d" + there, exitUsage, "at most one stream"},
	} {
		has(t, exits(t, c.code, c.line), c.want)
	}
	if got := exits(t, exitOK, "tail b tokens --no-wait --raw"+withKey); got != oddText {
		t.Errorf("with --raw: %q", got)
	}
	if got := exits(t, exitOK, "tail b tokens --no-wait"+withKey); got != escaped(oddText, "\n\t") {
		t.Errorf("got %q", got)
	}
}

func TestTailOnATerminal(t *testing.T) {
	defer func(before func(any) bool) { isTerminal = before }(isTerminal)
	isTerminal = func(any) bool { return true }
	type item = client.Item[history.Payload]
	of := func(task, index int64, value string) item {
		return item{Task: task, Index: index, Activity: "ask", Value: history.Payload(value), Retract: value == ""}
	}
	const why = "; its attempt did not succeed\n"
	for _, c := range []struct {
		resumed bool
		items   []item
		want    string
	}{
		{false, []item{of(0, 0, `"searching"`), of(1, 0, `"a"`), of(1, 1, `"b\u001b"`)}, "searching\nab\\u001b\n"},
		{false, []item{of(1, 0, `"a"`), of(1, 1, "{\n\"b\": 1}"), of(1, 2, "\xff"), of(1, 3, `"c\n"`)}, "a\n{\"b\":1}\n{\"base64\":\"/w==\"}\nc\n"},
		{false, []item{of(1, 0, `"a"`), of(1, 1, `"b"`), of(1, 2, `"c"`), of(1, 1, ""), of(2, 0, `"d"`)}, "abc\nreprise: RETRACTED: the last 2 items of activity \"ask\"" + why + "d\n"},
		{false, []item{of(1, 0, `"a"`), of(1, 1, ""), of(2, 0, "")}, "a\n"},
		{true, []item{of(1, 4, "")}, "reprise: RETRACTED: the items of task 1 from index 4 on, also those before the cursor" + why},
	} {
		var out bytes.Buffer
		err := (&program{stdout: &out, stderr: &out}).printStream(func(yield func(item, error) bool) {
			for _, it := range c.items {
				yield(it, nil)
			}
		}, false, c.resumed)
		if out.String() != c.want || err != nil {
			t.Errorf("got %q, %v; want %q", &out, err, c.want)
		}
	}
}

func TestTailIntoAFile(t *testing.T) {
	items := []string{"a\r\n\u200fb\r", "", "\n\u2067c\u2069\rd\x1b[2J\u202e\r"}
	for raw, want := range map[bool]string{true: strings.Join(items, ""), false: "a\r\n\u200fb\r\n\u2067c\u2069" + `\rd\u001b[2J\u202e\r`} {
		var out bytes.Buffer
		err := (&program{stdout: guarded{&out}, rawText: raw}).printStream(func(yield func(client.Item[history.Payload], error) bool) {
			for _, text := range items {
				yield(client.Item[history.Payload]{Value: orPanic(json.Marshal(text))}, nil)
			}
		}, false, false)
		if out.String() != want || err != nil {
			t.Errorf("got %q, %v; want %q", &out, err, want)
		}
	}
}

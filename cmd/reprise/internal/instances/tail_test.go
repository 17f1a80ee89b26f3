package instances

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestTailOnATerminal(t *testing.T) {
	defer func(before func(any) bool) { cli.IsTerminal = before }(cli.IsTerminal)
	cli.IsTerminal = func(any) bool { return true }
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
		err := printStream(&cli.Program{Stdout: &out, Stderr: &out}, func(yield func(item, error) bool) {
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
		err := printStream(&cli.Program{Stdout: cli.Guarded{Raw: &out}, RawText: raw}, func(yield func(client.Item[history.Payload], error) bool) {
			for _, text := range items {
				value, err := json.Marshal(text)
				yield(client.Item[history.Payload]{Value: value}, err)
			}
		}, false, false)
		if out.String() != want || err != nil {
			t.Errorf("got %q, %v; want %q", &out, err, want)
		}
	}
}

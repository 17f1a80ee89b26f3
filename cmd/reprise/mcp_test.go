//go:build long

package main

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// agent is a client of "reprise mcp".
type agent struct {
	*testing.T
	session *mcp.ClientSession
}

func connectAgent(t *testing.T, flags ...string) agent {
	stdin, requests := io.Pipe()
	answers, stdout := io.Pipe()
	exit := make(chan int)
	go func() {
		code := run(t.Context(), append([]string{"mcp"}, flags...), stdin, stdout, t.Output())
		stdout.Close()
		exit <- code
	}()
	session := orPanic(mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), &mcp.IOTransport{Reader: answers, Writer: requests}, nil))
	t.Cleanup(func() {
		session.Close()
		<-exit
	})
	return agent{t, session}
}

// call returns all texts of a result, and the code of an error.
func (a agent) call(tool, arguments string) (text string, code api.Code) {
	result := orPanic(a.session.CallTool(a.Context(), &mcp.CallToolParams{Name: tool, Arguments: json.RawMessage(arguments)}))
	for _, c := range result.Content {
		text += c.(*mcp.TextContent).Text
	}
	var e api.Error
	if result.IsError && json.Unmarshal([]byte(text), &e) != nil {
		a.Errorf("the error of %s is not JSON: %s", tool, text)
	}
	return text, e.Code
}

func TestMCPOffersWhatTheFlagsAllow(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", "127.0.0.1:1") // a list of tools needs no node
	const changes = "cancel raise_event resume retry_activity retry_batch rewind"
	for flags, want := range map[string][2]string{
		"":                                {},
		"--allow-changes":                 {changes},
		"--allow-changes --allow-deletes": {changes, "purge terminate"},
	} {
		var changing, destructive []string
		for _, tool := range orPanic(connectAgent(t, strings.Fields(flags)...).session.ListTools(t.Context(), nil)).Tools {
			if *tool.Annotations.DestructiveHint {
				destructive = append(destructive, tool.Name)
			} else if !tool.Annotations.ReadOnlyHint {
				changing = append(changing, tool.Name)
			}
			if schema := orPanic(json.Marshal(tool.InputSchema)); len(schema) > 8<<10 || strings.Contains(string(schema), "replaceExisting") {
				t.Errorf("%s has the schema %s", tool.Name, schema)
			}
		}
		slices.Sort(changing)
		slices.Sort(destructive)
		if got := [2]string{strings.Join(changing, " "), strings.Join(destructive, " ")}; got != want {
			t.Errorf("%q: got %q, want %q", flags, got, want)
		}
	}
	exits(t, cli.ExitUsage, "mcp --allow-deletes")
	exits(t, cli.ExitUsage, "mcp --allow-payloads --no-payloads")
	exits(t, cli.ExitOK, "mcp") // its input has ended
}

func TestMCPAnswers(t *testing.T) {
	openMailer(t)
	a, trusted := connectAgent(t, "--allow-changes", "--allow-deletes"), connectAgent(t, "--allow-payloads")
	const c = `{"instanceId":"c"}`
	for tool, arguments := range map[string]string{
		"get_instance": c, "get_history_lines": c, "why": c, "get_overview": `{}`,
		"list_instances": `{"payloads":true}`, "preview_change": `{"instanceId":"c","action":"rewind"}`,
	} {
		if text, code := a.call(tool, arguments); code != "" || strings.Contains(text, "SECRET") || !strings.Contains(text, "the mail server is down") {
			t.Errorf("%s: %.2000s", tool, text)
		}
	}
	for arguments, want := range map[string]bool{`{}`: false, `{"lastHour":true}`: true} {
		if text, _ := a.call("get_overview", arguments); strings.Contains(text, "lastHour") != want {
			t.Errorf("get_overview %s: %.2000s", arguments, text)
		}
	}
	if text, _ := trusted.call("get_history_lines", c); !strings.Contains(text, "SECRET") || len(text) > 50<<10 {
		t.Errorf("with payloads, %d bytes: %.500s", len(text), text)
	}
	for _, call := range []struct {
		tool, arguments string
		want            api.Code
	}{
		{"list_workers", `null`, ""},
		{"get_instance", `{"instanceId":"none"}`, api.CodeNotFound},
		{"get_instance", `{"id":"c"}`, api.CodeInvalid},
		{"get_instance", `{}`, api.CodeInvalid},
		{"raise_event", `{"instanceId":"c","name":"go"}`, api.CodeEnded},
		{"raise_event", `{"instanceId":"c","name":"go","Start":{"name":"chat","replaceExisting":["Failed"]}}`, api.CodeInvalid},
		{"purge", c, ""},
	} {
		if text, code := a.call(call.tool, call.arguments); code != call.want {
			t.Errorf("%s %s: %s, want the code %q", call.tool, call.arguments, text, call.want)
		}
	}
	exits(t, cli.ExitNotFound, "status c")
}

//go:build long

package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// The worst texts that a name, a tag and an error can have.
const (
	oddName  = "ü\u202e $(x)'"
	oddText  = oddName + "\x1b]0;title\a\x1b[2J\u009b2J\x7f\rforged\nforged\tforged"
	oddError = oddText + " M\xc3"
	oddHub   = "münchen"
)

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func oddRegistry() *reprise.Registry {
	r := reprise.NewRegistry()
	once := reprise.NewActivity[string, string]("once" + oddName)
	again := reprise.NewActivity[string, string]("again"+oddName, reprise.Retry(9, time.Hour))
	for _, activity := range []reprise.Activity[string, string]{once, again} {
		reprise.Bind(r, activity, func(context.Context, string) (string, error) { return "", reprise.NewError("refused", oddError) })
	}
	reprise.Bind(r, reprise.NewOrchestrator[reprise.Raw, reprise.Raw]("echo"), func(_ *reprise.Orchestration, in reprise.Raw) (reprise.Raw, error) { return in, nil })
	write := reprise.NewOperation[reprise.Raw, reprise.None](reprise.NewEntity[reprise.Raw]("board"), "write"+oddName)
	reprise.Bind(r, write, func(_ *reprise.EntityContext, state *reprise.Raw, text reprise.Raw) (reprise.None, error) {
		if len(*state) > 0 {
			return reprise.None{}, errors.New(oddError)
		}
		*state = text
		return reprise.None{}, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[string, string](oddName), func(o *reprise.Orchestration, in string) (string, error) {
		if err := o.SetCustomStatus(oddText); err != nil {
			return "", err
		}
		switch in {
		case "fails":
			return once.Call(o, oddText)
		case "retries":
			return again.Call(o, oddText)
		case "panics":
			panic(oddError)
		}
		return reprise.NewEvent[string](oddText).Await(o)
	})
	return r
}

// openOddHub starts a node with a task hub that is full of odd texts. The ID of an instance is what it does and [oddName].
func openOddHub(t *testing.T) (c *client.Client, address string) {
	ctx := t.Context()
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	n := orPanic(embedded.Start(ctx, config, oddRegistry()))
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	c = n.Client().InTaskHub(oddHub)
	for does, ready := range map[string]func(client.Instance) bool{
		"fails":   func(in client.Instance) bool { return in.Status.Ended() },
		"panics":  func(in client.Instance) bool { return in.Status.Ended() || in.Parked != "" },
		"retries": func(in client.Instance) bool { return len(in.Causes) > 0 && in.Causes[0].LastFailure != "" },
		"waits":   func(in client.Instance) bool { return in.CustomStatus != nil },
		"rests":   func(in client.Instance) bool { return in.CustomStatus != nil },
	} {
		id := history.InstanceID(does + oddName)
		orPanic(c.Start(ctx, oddName, orPanic(json.Marshal(does)), client.WithID(id), client.WithTags(map[string]string{oddText: oddText})))
		for !ready(orPanic(c.Status(ctx, id))) {
			time.Sleep(time.Millisecond) // not each of these changes wakes a watch
		}
	}
	for id, input := range map[history.InstanceID]string{
		"text": "[\r\n" + string(orPanic(json.Marshal(oddText))) + "]", "binary": "\xff\x1b[2J", "deep": nestedArrays(9000), "deeper": nestedArrays(10000), "deepest": nestedArrays(10001),
	} {
		orPanic(c.Start(ctx, "echo", []byte(input), client.WithID(id)))
		orPanic(c.Wait(ctx, id))
	}
	if err := errors.Join(
		c.Suspend(ctx, "rests"+oddName, oddText),
		c.RaiseEvent(ctx, "waits"+oddName, "other"+oddText, []byte(oddError)),
		c.SignalEntity(ctx, "@unbound@"+oddName, oddText, []byte(oddError)),
		c.SignalEntity(ctx, "@board@"+oddName, "write"+oddName, []byte(oddError)),
		c.SignalEntity(ctx, "@board@"+oddName, "write"+oddName, []byte(oddError)), // fails
		c.Schedules().Create(ctx, schedule.Spec{
			Name: "-" + oddName, Description: oddText, Cron: "0 0 29 2 *", Target: schedule.Target{Orchestration: oddName, Input: []byte(nestedArrays(9000))},
		}),
		c.Schedules().Pause(ctx, "-"+oddName, oddText),
	); err != nil {
		t.Fatal(err)
	}
	return c, n.APIAddr()
}

func nestedArrays(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

// forged matches a row or a cell of a table that [oddText] has begun.
var forged = regexp.MustCompile(`(?m)^forged|\tforged`)

func checkHarmless(t *testing.T, args []string, text string) {
	t.Helper()
	steers := func(r rune) bool { return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
	if !utf8.ValidString(text) || strings.ContainsFunc(text, steers) || forged.MatchString(text) || len(text) > 200<<10 {
		t.Errorf("%q printed %d bytes: %.3000q", args, len(text), text)
	}
}

func TestOddTexts(t *testing.T) {
	c, address := openOddHub(t)
	reprise := func(t *testing.T, code int, args ...string) outcome {
		t.Helper()
		got := try(t, "", instances.AddFlags(args, []string{"--address", address, "--task-hub", oddHub})...)
		if got.code != code {
			t.Errorf("%q: code %d, want %d: %s", args, got.code, code, got.stderr)
		}
		return got
	}

	t.Run("all commands", func(t *testing.T) {
		type command struct {
			code int
			args []string
		}
		all := []command{
			{cli.ExitRefused, []string{"call", "@board@" + oddName, "write" + oddName}}, // it runs after both signals
			{cli.ExitOK, []string{"entity", "@board@" + oddName}},
			{cli.ExitEnded, []string{"wait", "fails" + oddName}},
			{cli.ExitEnded, []string{"watch", "fails" + oddName}},
			{cli.ExitOK, []string{"watch", "text"}},
			{cli.ExitNotFound, []string{"entity", "@unbound@" + oddName}},
			{cli.ExitOK, []string{"why", "@unbound@" + oddName}},
			{cli.ExitOK, []string{"schedule", "show", "--", "-" + oddName}},
			{cli.ExitOK, []string{"rewind", "fails" + oddName, "--dry-run"}},
			{cli.ExitOK, []string{"list", "--waits-for", "event:" + oddText + "s"}},
			{cli.ExitOK, []string{"suspend", "--tag", oddText + "=" + oddText, "--status", "running", "--reason", oddText}},
			{cli.ExitRefused, []string{"query", "waits" + oddName, oddText}},
		}
		var ofInstances []command
		for _, id := range []string{"fails" + oddName, "panics" + oddName, "retries" + oddName, "waits" + oddName, "rests" + oddName, "text", "binary", "deep", "deeper", "deepest"} {
			for _, line := range []string{"status", "why", "history", "history --from 1", "timeline", "restart --dry-run --new-id --allow-repeats"} {
				ofInstances = append(ofInstances, command{cli.ExitOK, append(strings.Fields(line), id)})
			}
		}
		all = append(ofInstances, all...)
		for _, line := range []string{
			"list", "list --payloads", "count --by name", "count --by cause", "count --by failure", "now", "code", "workers", "entities", "unhandled",
			"schedule list", "hub list", "cluster", "job list", "terminate --status suspended --dry-run", "wait binary", "wait deep",
		} {
			all = append(all, command{cli.ExitOK, strings.Fields(line)})
		}
		for _, command := range all {
			got := reprise(t, command.code, command.args...)
			checkHarmless(t, command.args, got.stdout+got.stderr)
			got = reprise(t, command.code, instances.AddFlags(command.args, []string{"-o", "json"})...)
			checkHarmless(t, command.args, got.stdout+got.stderr)
			for values := json.NewDecoder(strings.NewReader(got.stdout)); ; {
				if err := values.Decode(new(json.RawMessage)); err != nil {
					if !errors.Is(err, io.EOF) {
						t.Errorf("%q printed no JSON: %v", command.args, err)
					}
					break
				}
			}
		}
		if rows := strings.Count(reprise(t, cli.ExitOK, "list").stdout, "\n"); rows != 1+10 {
			t.Errorf("the list has %d rows", rows)
		}
	})

	t.Run("scripts get the same values", func(t *testing.T) {
		var in instances.InstanceJSON
		err := json.Unmarshal([]byte(reprise(t, cli.ExitOK, "status", "-o", "json", "fails"+oddName).stdout), &in)
		if err != nil || in.InstanceID != "fails"+oddName || in.Tags[oddText] != oddText || !strings.HasSuffix(in.Failure.Message, oddText+" M\uFFFD") {
			t.Errorf("%#v, %v", in, err)
		}
		var output []string
		if err := json.Unmarshal([]byte(reprise(t, cli.ExitOK, "wait", "text").stdout), &output); err != nil || !slices.Equal(output, []string{oddText}) {
			t.Errorf("%q, %v", output, err)
		}
		for id, want := range map[string]string{"binary": `{"base64":"/xtbMko="}`, "deep": nestedArrays(9000)} {
			if got := reprise(t, cli.ExitOK, "wait", id).stdout; got != want+"\n" {
				t.Errorf("%s: %.40q", id, got)
			}
		}
		if got := reprise(t, cli.ExitOK, "start", "echo", "--id", oddName).stdout; got != oddName+"\n" {
			t.Errorf("the ID is %q", got)
		}
		reprise(t, cli.ExitOK, "history", "retries"+oddName, "--export", filepath.Join(t.TempDir(), "history.json"))
	})

	t.Run("console", func(t *testing.T) {
		pages := console.New(c)
		for page, id := range map[string]string{
			"": "", "instances": "", "jobs": "", "entities": "", "code": "", "schedules": "", "entity": "@board@" + oddName, "instance": "retries" + oddName,
		} {
			r, w := httptest.NewRequest("GET", "http://localhost/"+page+"?id="+url.QueryEscape(id), nil), httptest.NewRecorder()
			r.RemoteAddr = "127.0.0.1:1"
			pages.ServeHTTP(w, r)
			if text := w.Body.String(); w.Code != 200 || !utf8.ValidString(text) || strings.Contains(text, "could not be rendered") {
				t.Errorf("page %q has the status %d: %.3000q", page, w.Code, text)
			}
		}
	})

	t.Run("hints", func(t *testing.T) {
		got := reprise(t, cli.ExitUsage, "fork", "--", "-"+oddName).stderr
		if want := `"reprise history --address ` + address + ` --task-hub 'münchen' -- $'-ü\342\200\256 $(x)\''"`; !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	})

	t.Run("requests", func(t *testing.T) {
		_, err := c.Count(t.Context(), client.Filter{Failure: "M\xc3"})
		errs := []error{err, c.Suspend(t.Context(), "text", "M\xc3")}
		for _, err := range c.History(t.Context(), "text", "M\xc3") {
			errs = append(errs, err)
		}
		for i, field := range []string{"failure", "reason", "execution_id"} {
			if !errors.Is(errs[i], client.ErrInvalid) || !strings.Contains(errs[i].Error(), `"M\xc3" in the field `+field+" is not UTF-8") {
				t.Errorf("%s: %v", field, errs[i])
			}
		}
	})
}

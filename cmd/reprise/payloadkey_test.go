//go:build long

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestPayloadKeyFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "payload.key")
	// uses runs a command, and returns the IDs that it lists.
	uses := func(want string, args ...string) (ids []string) {
		t.Helper()
		got := try(t, "", append([]string{"payload-key"}, args...)...)
		var uses []string
		for pair := range slices.Chunk(strings.Fields(got.stdout), 2) {
			ids, uses = append(ids, pair[0]), append(uses, pair[1])
		}
		if got.code != 0 || strings.Join(uses, " ") != "USE "+want {
			t.Fatalf("%q: %+v", args, got)
		}
		return ids[1:]
	}
	first := uses("decrypt", "create", file, "--decrypt-only")[0]
	uses("encrypt", "use", file, first)
	uses("encrypt", "use", file, first)
	second := uses("encrypt decrypt", "add", file)[1]
	uses("decrypt encrypt", "use", file, second)
	for want, args := range map[string][]string{
		"file exists":        {"payload-key", "create", file},
		"no key has the ID":  {"payload-key", "use", file, "1"},
		"--payload-key: rea": {"status", "a", "--payload-key", file + "2"},
	} {
		if got := try(t, "", args...); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%q: %+v", args, got)
		}
	}
	if ids := uses("decrypt encrypt", "list", file); !slices.Equal(ids, []string{first, second}) {
		t.Errorf("the file has %q", ids)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
}

// secrets has a random text for each way in which a value gets to a node.
type secrets map[string]string

func newSecrets() secrets {
	s := secrets{}
	for _, way := range []string{
		"input", "output", "event", "status", "activity input", "activity output", "progress", "signal", "state", "update", "schedule",
		"error", "error field", "activity panic", "operation panic", "orchestrator panic", "cancel cause", "bulk event",
	} {
		s[way] = rand.Text()
	}
	return s
}

func (s secrets) json(way string) string { return `"` + s[way] + `"` }

// in returns the ways whose secret is in some bytes, as it is, in hex or in base64. The stores compress with Snappy,
// which leaves the first copy of a random text as it is, but may split it. So half of a secret counts.
func (s secrets) in(data []byte) (ways []string) {
	for way, secret := range s {
		var forms []string
		for _, half := range []string{secret[:13], secret[13:]} {
			forms = append(forms, half, hex.EncodeToString([]byte(half)))
			for shift := range 3 {
				forms = append(forms, base64.StdEncoding.EncodeToString([]byte(half[shift:][:9])))
			}
		}
		if slices.ContainsFunc(forms, func(form string) bool { return bytes.Contains(data, []byte(form)) }) {
			ways = append(ways, way)
		}
	}
	slices.Sort(ways)
	return ways
}

type cardError struct{ Card string }

func (*cardError) Error() string { return "declined" }

func (*cardError) ErrorCode() string { return "card.declined" }

func (s secrets) bind(r *reprise.Registry) {
	charge := reprise.NewActivity[string, string]("charge", reprise.Retry(2, time.Millisecond))
	reprise.Bind(r, charge, func(ctx context.Context, in string) (string, error) {
		switch {
		case in == "fail":
			return "", errors.Join(reprise.Heartbeat(ctx, s["progress"]), fmt.Errorf("%s: %w", s["error"], &cardError{s["error field"]}))
		case in == "panic":
			panic(s["activity panic"])
		case in == "hang":
			<-ctx.Done()
		}
		return s["activity output"], nil
	})
	reprise.Bind(r, reprise.NewOperation[string, string](reprise.NewEntity[string]("safe"), "put"), func(_ *reprise.EntityContext, state *string, in string) (string, error) {
		if in == "panic" {
			panic(s["operation panic"])
		}
		*state = s["state"]
		return in, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[string, string]("crash"), func(o *reprise.Orchestration, _ string) (string, error) {
		charge.Start(o, "hang")
		o.Cancel(errors.New(s["cancel cause"]))
		panic(s["orchestrator panic"])
	})
	reprise.Bind(r, reprise.NewOrchestrator[string, string]("order"), func(o *reprise.Orchestration, in string) (string, error) {
		reprise.NewUpdate[string, string]("echo").Handle(o, func(in string) (string, error) { return in, nil })
		statusErr := o.SetCustomStatus(s["status"])
		event, eventErr := reprise.NewEvent[string]("go").Await(o)
		bulk, bulkErr := reprise.NewEvent[string]("all").Await(o)
		out, err := charge.Call(o, s["activity input"])
		_, failed := charge.Call(o, "fail")
		_, panicked := charge.Call(o, "panic")
		card, _ := errors.AsType[*cardError](failed)
		p, _ := errors.AsType[*reprise.PanicError](panicked)
		if in != s["input"] || event != s["event"] || bulk != s["bulk event"] || out != s["activity output"] ||
			card.Card != s["error field"] || p.Value != s["activity panic"] || p.Stack == "" {
			return "", errors.New("the code has got other values")
		}
		return s["output"], errors.Join(statusErr, eventErr, bulkErr, err)
	})
}

// startThree starts three nodes with their data and logs in dir.
func (s secrets) startThree(t *testing.T, dir string, codec reprise.Codec) (nodes []*embedded.Node) {
	free := func() string {
		address, err := freeaddr.Loopback()
		if err != nil {
			t.Fatal(err)
		}
		return address
	}
	gossip := []string{free(), free(), free()}
	for i, name := range []string{"a", "b", "c"} {
		file, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = file.Close() }) // it has been searched
		log := slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}))
		registry := reprise.NewRegistry(reprise.WithCodec(codec), reprise.WithLogger(log))
		s.bind(registry)
		node, err := embedded.Start(t.Context(), cluster.Config{
			Name: name, DataDir: filepath.Join(dir, name), Partitions: 2, BootstrapExpect: 3, Join: gossip, Logger: log,
			APIAddr: free(), PeerAddr: free(), GossipAddr: gossip[i],
		}, registry)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Stop(context.Background()) }) // the last ones have nobody to hand over to
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

// inFiles returns the ways whose secret is in a file below dir.
func (s secrets) inFiles(t *testing.T, dir string) []string {
	var all []byte
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			all = append(all, data...)
		}
		if errors.Is(err, fs.ErrNotExist) { // the nodes still run
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s.in(all)
}

// pagesOf returns the pages of the console that have payloads.
func pagesOf(t *testing.T, c *client.Client) (all string) {
	for _, page := range []string{"instance?id=o1", "instance?id=o1&view=history", "entity?id=@safe@1", "instance?id=c1"} {
		w := httptest.NewRecorder()
		console.New(c, console.Guarded(console.AnyHost)).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/"+page, nil))
		if all += w.Body.String(); w.Code != http.StatusOK {
			t.Fatalf("%s: status %d", page, w.Code)
		}
	}
	return all
}

func TestNoSecretInFilesOrLogs(t *testing.T) {
	dose.FullOnly(t, "it runs two clusters of three nodes")
	keyFile := filepath.Join(t.TempDir(), "payload.key")
	if got := try(t, "", "payload-key", "create", keyFile); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	for name, key := range map[string]string{"encrypted": keyFile, "control": ""} {
		t.Run(name, func(t *testing.T) {
			s, dir := newSecrets(), t.TempDir()
			codec, err := cli.PayloadCodec(key)
			if err != nil {
				t.Fatal(err)
			}
			nodes := s.startThree(t, dir, codec)
			command := func(key string, code int, args ...string) string {
				t.Helper()
				if key != "" {
					args = append(args, "--payload-key", key)
				}
				got := try(t, "", append(args, "--address", nodes[0].APIAddr(), "--timeout", "1m")...)
				if got.code != code {
					t.Fatalf("%q: %+v", args, got)
				}
				return got.stdout + got.stderr
			}
			command(key, 0, "start", "order", "--id", "o1", "--input", s.json("input"), "--raise", "go", "--data", s.json("event"), "--message-id", "m")
			command(key, 0, "raise", "o1", "go", "--data", s.json("event"))
			shown := command(key, 0, "update", "o1", "echo", "--data", s.json("update"))
			command(key, 0, "raise", "all", "--name", "order", "--data", s.json("bulk event"), "--yes")
			shown += command(key, 0, "wait", "o1")
			command(key, 0, "signal", "@safe@1", "put", "--data", `"panic"`)
			for !strings.Contains(command(key, cli.ExitNotFound, "entity", "@safe@1"), "panicked") { // which parks it
				time.Sleep(10 * time.Millisecond)
			}
			command(key, 0, "let-fail", "@safe@1")
			shown += command(key, 0, "call", "@safe@1", "put", "--data", s.json("signal"))
			command(key, 0, "start", "crash", "--id", "c1", "--input", `""`)
			for !strings.Contains(command(key, 0, "status", "c1"), "panicked") { // which parks it
				time.Sleep(10 * time.Millisecond)
			}
			command(key, 0, "let-fail", "c1")
			shown += command(key, 1, "wait", "c1")
			command(key, 0, "schedule", "create", "yearly", "--cron", "0 0 1 1 *", "--start", "crash", "--input", s.json("schedule"))
			read := func(key string) (all string) {
				for _, args := range []string{"status o1", "status o1 -o json", "history o1", "history o1 --limit 99", "watch o1", "entity @safe@1", "schedule show yearly"} {
					text := command(key, 0, strings.Fields(args)...)
					if all += text; strings.Contains(text, "encrypted") != (key == "" && name == "encrypted") {
						t.Errorf("reprise %s, with the key %q:\n%s", args, key, text)
					}
				}
				return all
			}
			want := []string{
				"activity input", "activity output", "activity panic", "bulk event", "error", "event", "input", "orchestrator panic",
				"output", "schedule", "signal", "state", "status", "update",
			}
			lacking := func(found, want []string) []string {
				return slices.DeleteFunc(slices.Clone(want), func(way string) bool { return slices.Contains(found, way) })
			}
			if hidden := lacking(s.in([]byte(shown+read(key))), want); len(hidden) > 0 {
				t.Errorf("the command does not show %q", hidden)
			}
			if hidden := lacking(s.in([]byte(pagesOf(t, nodes[1].Client()))), []string{"input", "output", "status", "activity input", "state", "orchestrator panic"}); len(hidden) > 0 {
				t.Errorf("the console does not show %q", hidden)
			}

			found := s.inFiles(t, dir) // in logs of writes
			command(key, 0, "cluster", "compact")
			compacted := s.inFiles(t, dir) // in tables
			if key == "" {
				if len(found) != len(s) || len(lacking(compacted, want)) > 1 { // that of the signal need not stay
					t.Errorf("without a key, the search finds only %q, and later %q", found, compacted)
				}
				return
			}
			if len(found)+len(compacted) > 0 {
				t.Errorf("the files have %q, and later %q", found, compacted)
			}
			keyless, err := client.Dial([]string{nodes[2].APIAddr()})
			if err != nil {
				t.Fatal(err)
			}
			defer keyless.Close()
			code := t.TempDir()
			if err := os.WriteFile(filepath.Join(code, "shop.go"), []byte("package shop\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if out := command("", 0, "repro", "o1", "--dir", code, "--registry", "registry()"); !strings.Contains(out, "the history is encrypted") {
				t.Errorf("repro without the key: %s", out)
			}
			pages := pagesOf(t, keyless)
			if found := s.in([]byte(read("") + pages)); len(found) > 0 || !strings.Contains(pages, ">encrypted<") {
				t.Errorf("without the key, people see %q in\n%s", found, pages)
			}
		})
	}
}

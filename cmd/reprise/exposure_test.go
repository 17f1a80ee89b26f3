//go:build long

package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

// The command imports all that a service with a node imports, so this also covers dependencies.
func TestDefaultMuxHasNoProfiles(t *testing.T) {
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/heap"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", path, nil)); pattern != "" {
			t.Errorf("http.DefaultServeMux serves %s as %q; something imports net/http/pprof", path, pattern)
		}
	}
}

// startIn starts a node with profiles, and returns it with a function that stops it.
func startIn(t *testing.T, dir string) (*embedded.Node, func()) {
	t.Helper()
	config := cluster.Config{
		Name: "n", DataDir: dir, APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Pprof: true, Partitions: 1, Logger: slog.New(slog.DiscardHandler),
	}
	n, err := embedded.Start(t.Context(), config, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return n, func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

func TestProfiles(t *testing.T) {
	n, stop := startIn(t, t.TempDir())
	defer stop()
	get := func(path string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://127.0.0.1/debug/pprof/"+path, nil)
		r.RemoteAddr = "127.0.0.1:1234"
		n.HTTPHandler().ServeHTTP(w, r)
		return w
	}
	for path, want := range map[string]string{
		"": "heap?debug=1", "cmdline": os.Args[0], "goroutine?debug=1": "goroutine profile", "trace?seconds=0.01": "go 1.",
		fmt.Sprintf("symbol?%#x", reflect.ValueOf(startIn).Pointer()): "startIn",
	} {
		if w := get(path); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%q: status %d, and %.200q lacks %q", path, w.Code, w.Body, want)
		}
	}
	for path, want := range map[string]string{"heap?gc=1": "space", "allocs?seconds=0.01": "space", "profile?seconds=0.01": "cpu"} {
		p, err := profile.Parse(get(path).Body)
		if err != nil || p.PeriodType.Type != want || (p.DurationNanos > 0) != strings.Contains(path, "seconds") {
			t.Errorf("%q: %.200v, %v", path, p, err)
		}
	}
	for path, want := range map[string]int{"none": 404, "profile?seconds=-1": 400, "heap?seconds=1&debug=1": 400} {
		if w := get(path); w.Code != want {
			t.Errorf("%q: status %d, want %d", path, w.Code, want)
		}
	}
}

func TestNewDataIsPrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no such modes")
	}
	fresh, given := filepath.Join(t.TempDir(), "data", "n"), t.TempDir()
	if err := os.Chmod(given, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{fresh, given} {
		_, stop := startIn(t, dir)
		stop()
	}
	for dir, want := range map[string]os.FileMode{fresh: 0o700, given: 0o755, filepath.Join(given, "raft"): 0o700} {
		info, err := os.Stat(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s has the mode %o, want %o", dir, got, want)
		}
	}
}

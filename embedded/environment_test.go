//go:build long

package embedded_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

// useSettings writes a configuration file, and names it in the environment.
func useSettings(t *testing.T, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "reprise.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REPRISE_CONFIG", file)
}

func TestVariablesOverrideTheFileAndThatTheDefaults(t *testing.T) {
	useSettings(t, "name: file\ndata-dir: ${STATE}/data\nlabel: {b: 2}\njoin: [b:1]\nstop-grace: 0\ngossip-key: key\nsamples: no\naccess-file: a")
	t.Setenv("STATE", "/state")
	t.Setenv("REPRISE_NAME", "variable")
	t.Setenv("REPRISE_UPGRADE_AFTER", "1w")
	t.Setenv("REPRISE_ACCESS_FILE", "")
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	defaults := cluster.Config{
		Name: "program", DataDir: "program", APIAddr: "127.0.0.1:0", Partitions: 3, Preflight: true, Logger: logger,
		Labels: map[string]string{"a": "1"}, Join: []string{"a:1"}, GossipKey: make([]byte, 16),
	}
	got, err := embedded.ConfigFromEnvironment(defaults)
	want := cluster.Config{
		Name: "variable", DataDir: "/state/data", APIAddr: "127.0.0.1:0", Partitions: 3, Preflight: true, Logger: logger,
		Labels: map[string]string{"b": "2"}, Join: []string{"b:1"}, GossipKeyFile: "key", StopGrace: -1, UpgradeAfter: 7 * 24 * time.Hour,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v, %v\nwant %+v", got, err, want)
	}
	if len(defaults.Labels) != 1 || defaults.Join[0] != "a:1" {
		t.Errorf("the defaults have changed: %v, %v", defaults.Labels, defaults.Join)
	}
	if !strings.Contains(log.String(), "REPRISE_ACCESS_FILE is set and empty") {
		t.Errorf("the log is %q", &log)
	}

	t.Setenv("REPRISE_ACCESS_FILE", "b")
	t.Setenv("REPRISE_LOG_FORMAT", "JSON")
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = file
	if got, err = embedded.ConfigFromEnvironment(defaults); err != nil {
		t.Fatal(err)
	}
	got.Logger.Error("a line")
	if line, err := os.ReadFile(file.Name()); err != nil || !json.Valid(line) {
		t.Errorf("the log has %q, %v", line, err)
	}
}

func TestMistakesInTheEnvironment(t *testing.T) {
	for text, want := range map[string]string{
		"name: ''":              "needs REPRISE_NAME and REPRISE_DATA_DIR",
		"dataDir: a":            `line 1: unknown setting "dataDir"; write "data-dir"`,
		"partitions: many":      "line 1: partitions",
		"tls-ca: ca.crt":        "TLS needs all of REPRISE_TLS_CERT",
		"pprof: yes":            "REPRISE_PPROF needs REPRISE_HTTP",
		"log-level: loud":       "want debug, info, warn or error",
		"samples: yes":          `samples (REPRISE_SAMPLES) works only in "reprise server"`,
		"http-allow: [a.b,c.d]": "durablehttp.Bind",
	} {
		useSettings(t, text)
		_, err := embedded.ConfigFromEnvironment(cluster.Config{Name: "n1", DataDir: "data"})
		if !errors.Is(err, cluster.ErrConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/settings"
)

// inNewHome gives a test an empty home directory and an empty working directory. The variable STATE is /state.
func inNewHome(t *testing.T) (home, work string) {
	home, work = t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("STATE", "/state")
	t.Setenv("EMPTY", "")
	t.Chdir(work)
	return home, work
}

func TestPaths(t *testing.T) {
	home, _ := inNewHome(t)
	t.Setenv("TRICKY", "${STATE}")
	p := &cli.Program{Stderr: io.Discard}
	for written, want := range map[string]string{
		"~": home, "~/x": home + "/x", "${STATE}/x": "/state/x", "${EMPTY:-~/x}": home + "/x", "${STATE:-y}": "/state",
		"$${STATE}": "${STATE}", "${TRICKY}": "${STATE}", "x\r\n": "x",
	} {
		if got, err := p.Path(written); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", written, got, err, want)
		}
	}
	for _, same := range []string{"", "-", "./~/x", "x~", "~$draft.json", "a/~/b", "price$list", `\\host\c$\x`, "$Recycle.Bin/x", "100%", "%C3%BC", "s3://b/${STATE}"} {
		if got, err := p.Path(same); got != same || err != nil {
			t.Errorf("%q: got %q, %v", same, got, err)
		}
	}
	for written, want := range map[string]string{
		"${NOT_SET}/x": "variable NOT_SET is not set", "${EMPTY}/x": "variable EMPTY is not set, or empty",
		"$STATE/x": "$STATE is not expanded", "/a/$(POD)": "$(POD) is not", `%APPDATA%\x`: "%APPDATA% is not",
		"~alice/x": "~alice is not", "${env:STATE}": "${env:STATE} is not",
	} {
		if got, err := p.Path(written); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want %q", written, got, err, want)
		}
	}
}

// A node whose data is in a directory with a name such as ~ does not start empty elsewhere.
func TestPathsThatExistAsWritten(t *testing.T) {
	home, work := inNewHome(t)
	for _, written := range []string{"~/data", "${STATE}/data", "${NOT_SET}/data", "$STATE/data", "~alice/data"} {
		saveAs(t, written+"/file", "")
		var notes strings.Builder
		p := &cli.Program{Stderr: &notes}
		got, err := p.Path(written)
		if err != nil || got != written && got != filepath.Join(work, written) {
			t.Errorf("%q: got %q, %v", written, got, err)
		}
		if got != written && !strings.Contains(notes.String(), "because it exists") {
			t.Errorf("%q: the note is %q", written, notes.String())
		}
		// "reprise up" passes such paths on, also for nodes that have no directory yet.
		for _, dir := range []string{got, written} {
			node := filepath.Join(dir, "n4")
			if got, err := p.Path(settings.LiteralPath(node)); err != nil || filepath.Clean(got) != node {
				t.Errorf("%q is passed on as %q, %v", node, got, err)
			}
		}
	}
	p := &cli.Program{Stderr: io.Discard}
	if got, err := p.Path("~/other"); got != home+"/other" || err != nil {
		t.Errorf("a path beside it: %q, %v", got, err)
	}
	if err := os.Mkdir(home+"/data", 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := p.Path("~/data"); got != filepath.Join(work, "~/data") || err != nil {
		t.Errorf("the other directory is empty: %q, %v", got, err)
	}
	saveAs(t, home+"/data/file", "")
	if got, err := p.Path("~/data"); err == nil || !strings.Contains(err.Error(), "both exist") {
		t.Errorf("both have data: %q, %v", got, err)
	}
}

func TestCommandsExpandPaths(t *testing.T) {
	home, _ := inNewHome(t)
	b := serve(t)
	saveAs(t, home+"/in.json", "1")
	saveAs(t, home+"/access.yaml", "callers: {name: a, certificate: a}")
	t.Setenv("REPRISE_TOKEN_FILE", "~/token")
	for _, args := range []string{"token create --file=~/token", "start o --id i --input @~/in.json", "start o --id-prefix p --inputs=~/in.json", "access ~/access.yaml"} {
		if got := try(t, "", strings.Fields(args)...); got.code != 0 {
			t.Errorf("%s: %+v", args, got)
		}
	}
	if got := startedBy(b); got != "i=1 p=1" {
		t.Errorf("started %q", got)
	}

	recovery, _, err := rootCommand(new(cli.Program)).Find([]string{"recover"})
	if err != nil {
		t.Fatal(err)
	}
	if err := recovery.ParseFlags([]string{"--data-dir=~/a,$${STATE}", "--data-dir=~/b"}); err != nil {
		t.Fatal(err)
	}
	if got := recovery.Flag("data-dir").Value.(pflag.SliceValue).GetSlice(); !slices.Equal(got, []string{home + "/a", "${STATE}", home + "/b"}) {
		t.Errorf("a list: %q", got)
	}
}

// The help of a flag decides whether it is a path, so another word there changes what the flag does.
func TestWhichFlagsArePaths(t *testing.T) {
	var names []string
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if settings.IsPath(f) {
				names = append(names, f.Name)
			}
		})
		for _, below := range cmd.Commands() {
			visit(below)
		}
	}
	visit(rootCommand(&cli.Program{}))
	slices.Sort(names)
	const want = "access-file audit-file config data-dir dir export file from gossip-key identity inputs payload-key report tls-ca tls-cert tls-key to token-file"
	if got := strings.Join(slices.Compact(names), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

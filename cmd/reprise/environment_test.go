//go:build long

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/nodes"
	"github.com/reprise-run/reprise/internal/settings"
)

// The commands run in order on a real node. Two instances have ended, and only the last command may purge one.
func TestVariablesOfClientCommands(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	for _, line := range []string{"start split --id a", "start other --id b", "terminate a", "terminate b"} {
		exits(t, cli.ExitOK, line)
	}
	exits(t, cli.ExitEnded, "wait a")
	exits(t, cli.ExitEnded, "wait b")
	const pod, purge = "NAME=reprise-0 DATA_DIR=/data", "purge --status terminated"
	for _, c := range []struct {
		variables, args string
		code            int
		stdout, stderr  string // parts; an empty stderr means that it names no variable
	}{
		{pod, "count", cli.ExitUsage, "", "REPRISE_NAME=reprise-0 would act as --name of this command, but REPRISE_DATA_DIR is set too"},
		{pod, purge, cli.ExitUsage, "", `"env -u REPRISE_NAME reprise …"`},
		{"VERSION=0.3 CONFIG=/etc/reprise.yaml", "list", cli.ExitUsage, "", "REPRISE_VERSION=0.3 would act as --version"},
		{"VERSION=0.3 JOIN=a:1", "start split", cli.ExitUsage, "", "REPRISE_VERSION=0.3 would act as --version"},
		{pod, "count --name split", cli.ExitOK, "1", ""},
		{pod, "status a", cli.ExitOK, "Terminated", ""},
		{pod + " YES=1", "purge a --dry-run", cli.ExitOK, "", ""},
		{"NAME= DATA_DIR=/data", "count", cli.ExitOK, "2", ""},
		{"ID_PREFIX=a DATA_DIR=/data", "count", cli.ExitOK, "1", "REPRISE_ID_PREFIX=a filters"},

		{"NAME=split DATA_DIR=", "count", cli.ExitOK, "1", "REPRISE_NAME=split filters this command, as --name does"},
		{"VERSION=0.3", "count -o json", cli.ExitOK, `"total": 0`, "REPRISE_VERSION=0.3 filters"},
		{"VERSION=2", "start split --id c", cli.ExitOK, "c", "REPRISE_VERSION=2 changes"},
		{"PREFIX=@a", "entities --count", cli.ExitOK, "0", "filters"},
		{"YES=yes", "terminate --id-prefix none", cli.ExitOK, "", "REPRISE_YES=yes confirms"},
		{"YES=no", "terminate --id-prefix none", cli.ExitOK, "", ""},
		{"DRY_RUN=1", purge, cli.ExitOK, "", "REPRISE_DRY_RUN=1 changes"},
		{"EXPECT=2", purge + " --dry-run", cli.ExitOK, "", "REPRISE_EXPECT has no effect"},

		{"TIMEOUT= OUTPUT= TASK_HUB= TAG= LIMIT=", "list", cli.ExitOK, "other", ""},
		{"TASK_HUB=default\r\n OUTPUT=JSON\r NAME=other\n", "count", cli.ExitOK, `"total": 1`, "REPRISE_NAME=other filters"},
		{"NAME=split\r", purge, cli.ExitUsage, "", `REPRISE_NAME is "split\r"`},
		{"STATUS=\n", "purge --name split", cli.ExitUsage, "", "REPRISE_STATUS"},
		{"STATUS=failed\nterminated", "purge --name split", cli.ExitUsage, "", "write it in one line"},
		{"STATUS=failed\r\nterminated", "count", cli.ExitUsage, "", "write it in one line"},
		{"STATUS=,", "purge --name split", cli.ExitUsage, "", "REPRISE_STATUS"},
		{"TASK_HUB=", purge, cli.ExitUsage, "", "REPRISE_TASK_HUB is empty"},
		{"DRY_RUN=", purge, cli.ExitUsage, "", "REPRISE_DRY_RUN is empty"},
		{"PORT=tcp://10.0.0.1:4001 SERVICE_HOST=10.0.0.1 HTTP_PORT=tcp://10.0.0.2:80 NAME=other", purge + " --yes", cli.ExitOK, "", "REPRISE_NAME=other filters"},
	} {
		t.Run(c.variables+" "+c.args, func(t *testing.T) {
			setVariables(t, c.variables)
			got := try(t, "", strings.Fields(c.args)...)
			if got.code != c.code || !strings.Contains(got.stdout, c.stdout) || !strings.Contains(got.stderr, c.stderr) || c.stderr == "" && strings.Contains(got.stderr, "REPRISE_") {
				t.Errorf("%+v; want code %d, %q and %q", got, c.code, c.stdout, c.stderr)
			}
		})
	}
	exits(t, cli.ExitOK, "status a")
	exits(t, cli.ExitNotFound, "status b")
}

// setVariables takes NAME=value pairs between spaces, without their prefix.
func setVariables(t *testing.T, pairs string) {
	for pair := range strings.SplitSeq(pairs, " ") {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv("REPRISE_"+name, value)
	}
}

func TestVariablesOfANode(t *testing.T) {
	setVariables(t, "NAME=n1\r\n PARTITIONS= SAMPLES= LOG_LEVEL= LABEL= HTTP= JOIN=a:1\nb:2\n STOP_GRACE=1d\r")
	want := map[string]string{"name": "n1", "partitions": "0", "log-level": "info", "join": "[a:1,b:2]", "stop-grace": "24h0m0s"}
	if runtime.GOOS != "windows" { // it has no such names
		want["data-dir"] = filepath.Join(t.TempDir(), "data\r")
		if err := os.Mkdir(want["data-dir"], 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("REPRISE_DATA_DIR", want["data-dir"])
	}
	var stderr strings.Builder
	p := &cli.Program{Stderr: &stderr}
	cmd := nodes.ServerCommand(p)
	cli.UseParsers(cmd)
	file := saveAs(t, filepath.Join(t.TempDir(), "node.yaml"), "")
	t.Setenv("REPRISE_CONFIG", file)
	if err := settings.Read(cmd.Flags(), p.Note); err != nil {
		t.Fatal(err)
	}
	for flag, want := range want {
		if got := cmd.Flags().Lookup(flag).Value.String(); got != want {
			t.Errorf("--%s is %q, want %q", flag, got, want)
		}
	}
	if got := stderr.String(); got != "reprise: REPRISE_HTTP is set and empty, so http in "+file+" does not count\n" {
		t.Errorf("the notes are %q", got)
	}
}

// A new flag fails here if its variable could come from a node or from Kubernetes, or could filter unseen.
func TestVariablesOfAllFlags(t *testing.T) {
	root := rootCommand(new(cli.Program))
	server := nodes.ServerCommand(new(cli.Program)).Flags()
	injected := regexp.MustCompile(`(^|-)(port|service-host)($|-)`) // for a Service named reprise or reprise-…
	eachFlag(root, func(cmd *cobra.Command, f *pflag.Flag) {
		client := cmd.Flags().Lookup("address") != nil
		switch place := cmd.CommandPath() + " --" + f.Name; {
		case (client || cmd.Name() == "server") && injected.MatchString(f.Name):
			t.Errorf("%s: Kubernetes may set its variable", place)
		case !client:
		case server.Lookup(f.Name) != nil && !slices.Contains(cli.AmbiguousFlags, f.Name) && !slices.Contains(cli.SharedFlags, f.Name):
			t.Errorf("%s: a node has this flag too; add it to ambiguousFlags or sharedFlags", place)
		case (strings.HasPrefix(f.Usage, "only ") || strings.HasPrefix(f.Usage, "list only ")) && f.Value.Type() != "bool" && !settings.IsFilter(f):
			t.Errorf("%s: mark it with settings.MarkFilters", place)
		}
	})
}

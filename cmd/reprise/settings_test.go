package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/settings"
)

// serverFlags returns the flags of "reprise server", as the program has them.
func serverFlags(t *testing.T) *pflag.FlagSet {
	t.Helper()
	p := &cli.Program{Stderr: io.Discard}
	cmd, _, err := rootCommand(p).Find([]string{"server"})
	if err != nil {
		t.Fatal(err)
	}
	return cmd.Flags()
}

// flagsSet returns the flags that have been set, as words NAME=VALUE.
func flagsSet(flags *pflag.FlagSet) string {
	var all []string
	flags.Visit(func(f *pflag.Flag) { all = append(all, fmt.Sprintf("%s=%s", f.Name, f.Value)) })
	return strings.Join(all, " ")
}

func TestConfigurationAsPeopleWriteIt(t *testing.T) {
	home, _ := inNewHome(t)
	t.Setenv("POD", "n2")
	saveAs(t, "null", "") // an audit log
	for text, want := range map[string]string{
		"":                                   "",
		"\ufeffname: n1\r\n":                 "name=n1",
		asPowerShell("name: n1\n"):           "name=n1",
		"---\nname: n1\n---\n# the end\n":    "name=n1",
		`{"name": "n1", "join": ["a", "b"]}`: "join=[a,b] name=n1",

		"audit-file: null\naccess-file: ~\npartitions:\nlog-level:\nlabel:\npeer-addr: null": "",
		"join: []\nlabel: []\naccess-file: []":                                               "",
		"label: {}\njoin: [~]":                                                               "",
		"name: 'null'":                                                                       "name=null",
		"peer-addr:":                                                                         "peer-addr=",
		"name: no":                                                                           "name=no",

		"data-dir: ~/reprise-data":                       "data-dir=" + home + "/reprise-data",
		"data-dir: ${STATE}/data":                        "data-dir=/state/data",
		"data-dir: $${STATE}":                            "data-dir=${STATE}",
		"data-dir: |\n  /data\n":                         "data-dir=/data",
		"name: ${POD}\npartitions: ${EMPTY:-3}":          "name=n2 partitions=3",
		"partitions: ${EMPTY:-}":                         "",
		"label: ['a=$5', b=$POD, 'c=$${POD}', 'd=${.}']": "label=[a=$5,b=$POD,c=${POD},d=${.}]",

		"join: ['a,b', c]":                                 "join=[a,b,c]",
		"join: a:1, b:2":                                   "join=[a:1,b:2]",
		"pprof: yes\nsamples: no\npartitions: 010":         "partitions=10 pprof=true samples=false",
		"worker-activity-timeout: 7d":                      "worker-activity-timeout=168h0m0s",
		"join: |\n  a\n  b\n":                              "join=[a,b]",
		"label: a=1, b=2":                                  "label=[a=1,b=2]",
		"label: ['a=1 b=2', c=x y, 'd=$${A-b}']":           "label=[a=1 b=2,c=x y,d=${A-b}]",
		"label:\n  zone: eu-1":                             "label=[zone=eu-1]",
		"label: {v: 1.10, gpu: yes, no: ~, e: '', q: a=b}": "label=[e=,gpu=yes,q=a=b,v=1.10]",
		"label:\n- pod: ${POD}\n- a=1":                     "label=[a=1,pod=n2]",
		"name: &n n1\nlabel: {node: *n}":                   "label=[node=n1] name=n1",
		"<<: {name: n1, partitions: 2}\nname: n2":          "name=n2 partitions=2",
	} {
		flags := serverFlags(t)
		err := settings.FromFile(flags, saveAs(t, filepath.Join(home, "reprise.yaml"), text))
		if got := flagsSet(flags); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestMistakesInTheConfiguration(t *testing.T) {
	home, _ := inNewHome(t)
	saveAs(t, "~/file", "")
	saveAs(t, "null", "")
	for text, want := range map[string]string{
		"name: n1\n---\naccess-file: access.yaml": `line 2: "---" begins a second document`,
		"name: n1\nname: n2":                      `line 2: the key "name" is there twice, first in line 1`,
		"join:\n\t- a":                            "line 2 is indented with a tab",
		"name: n1\n# Z\xfcrich":                   "line 2, column 4: not UTF-8",
		"name=n1\njoin=a":                         `line 1: want settings such as "name: n1"`,
		"dataDir: a":                              `line 1: unknown setting "dataDir"; write "data-dir"`,
		"labels:\n  a: b":                         `line 1: unknown setting "labels"; write "label"`,
		"\ndata-dir: ${NOT_SET}/data":             "line 2: data-dir: ",
		"name: ${NOT_SET}":                        "line 1: name: the variable NOT_SET is not set",
		"access-file: ${EMPTY}":                   "the variable EMPTY is not set, or empty",
		"data-dir: ~":                             "./~ exists; write ./~ to use it",
		"access-file: null":                       "./null exists",
		"audit-file: off":                         "want a path, not off",
		`data-dir: "C:\reprise"`:                  "use single quotes",
		"label:\n  zone=a\n  gpu=true":            `"zone=a gpu=true" would be one label`,
		"label: zone=${ZONE:?unset}":              "${ZONE:?unset} is not expanded",
		"label: {zone: '${ZONE-a}'}":              "${ZONE-a} is not expanded",
		"data-dir: [a, b]":                        "want one value, not a list",
		"join: [{host: 4003}]":                    "want a plain value, or a list",
		"label: {a: 'b,c=d'}":                     "a value must not contain a comma",
		"label: {a: [b]}":                         "a: want a plain value",
	} {
		err := settings.FromFile(serverFlags(t), saveAs(t, filepath.Join(home, "reprise.yaml"), text))
		if err == nil || !strings.Contains(err.Error(), want) || cli.ExitCode(err) != cli.ExitUsage {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

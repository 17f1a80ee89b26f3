package main

import (
	"cmp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/module"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// linkedCommit is set by the linker in scripts/dist.sh, with "+dirty" at the end if the files
// differed from the commit. The go command can be told not to record the commit itself.
var linkedCommit string

// version describes the program. "reprise version -o json" prints it.
type version struct {
	Release string `json:"release"`
	// FormatLevel is the newest level of stored forms that the program knows. It also runs in
	// clusters with a lower one.
	FormatLevel int `json:"formatLevel"`
	// Commit is empty if the build did not record it. After "go install" with a commit or a branch, it
	// has only 12 digits. Modified means that the files differed from the commit.
	Commit   string `json:"commit,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	// Tag stands in for Commit after "go install" of a tagged commit: Go then records only the tag.
	Tag       string `json:"tag,omitempty"`
	GoVersion string `json:"goVersion"`
}

func versionCommand(p *cli.Program) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the release and the commit of this program",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := cli.CheckOutput(output); err != nil {
				return err
			}
			v := ownVersion()
			if output == "json" {
				return p.PrintJSON(v)
			}
			commit := cli.OrDash(cmp.Or(v.Commit, v.Tag))
			if v.Modified {
				commit += " (modified)"
			}
			cli.Printf(p.Stdout, "Release        %s\nFormat levels  1 to %d\nCommit         %s\nGo             %s\n", v.Release, v.FormatLevel, commit, v.GoVersion)
			if v.Commit == "" && v.Tag == "" {
				p.Note(`this build did not record its commit; "go build -buildvcs=true" in a clone does`)
			}
			return nil
		},
	}
	cli.OutputFlag(cmd, &output)
	return cmd
}

func ownVersion() version {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return versionOf(info, linkedCommit)
}

// versionOf takes the commit from the first source that has it: the linker, Git, or the version
// of the module.
func versionOf(info *debug.BuildInfo, linked string) version {
	v := version{Release: cluster.Release, FormatLevel: cluster.FormatLevel, GoVersion: runtime.Version()}
	if linked != "" {
		v.Commit, v.Modified = strings.CutSuffix(linked, "+dirty")
		return v
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	if v.Commit != "" || info.Main.Version == "(devel)" {
		return v
	}
	if commit, err := module.PseudoVersionRev(info.Main.Version); err == nil {
		v.Commit = commit
	} else {
		v.Tag = info.Main.Version
	}
	return v
}

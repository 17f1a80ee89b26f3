package main

import (
	"runtime/debug"
	"testing"
)

func TestCommitOfEachKindOfBuild(t *testing.T) {
	const commit = "c239b1610f5bceac636723a38f4a226ea10744ca"
	git := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		build, module, linked string
		settings              []debug.BuildSetting
		want                  version
	}{
		{build: "archive", module: "(devel)", linked: commit, want: version{Commit: commit}},
		{build: "archive of changed files", module: "(devel)", linked: commit + "+dirty", want: version{Commit: commit, Modified: true}},
		{build: "clone at a tag", module: "v0.3.0", settings: git("false"), want: version{Commit: commit}},
		{build: "changed clone", module: "v0.0.0-20260102030405-c239b1610f5b+dirty", settings: git("true"), want: version{Commit: commit, Modified: true}},
		{build: "go install of a commit", module: "v0.0.0-20260102030405-c239b1610f5b", want: version{Commit: commit[:12]}},
		{build: "go install of a commit after a tag", module: "v0.2.1-0.20260102030405-c239b1610f5b", want: version{Commit: commit[:12]}},
		{build: "go install of a tag", module: "v0.3.0", want: version{Tag: "v0.3.0"}},
		{build: "go run", module: "(devel)"},
		{build: "no information"},
	} {
		v := versionOf(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings}, c.linked)
		if got := (version{Commit: v.Commit, Modified: v.Modified, Tag: v.Tag}); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.build, got, c.want)
		}
	}
}

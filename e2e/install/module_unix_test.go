//go:build long && unix

package install

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The go command also checks here that the files make a valid module: their names and their size.
func TestGoInstallAndGoGet(t *testing.T) {
	dose.ProofOnly(t, "builds the program and a service")
	repository, commit := commitWorkingTree(t)
	bin := t.TempDir()
	user := developer(t.TempDir(), append(goSettings(t, repository), "GOBIN="+bin)...)

	t.Run("go install", func(t *testing.T) {
		user.run(t, "go", "install", module+"/cmd/reprise@"+commit)
		reprise := filepath.Join(bin, "reprise")
		if got := commitOf(t, reprise); got != commit[:12] {
			t.Errorf("the commit is %q, want %q", got, commit[:12])
		}
		runDemo(t, reprise)
	})
	t.Run("go get", func(t *testing.T) {
		if err := os.CopyFS(user.dir, os.DirFS("testdata/service")); err != nil {
			t.Fatal(err)
		}
		user.run(t, "go", "mod", "init", "example.org/service")
		user.run(t, "go", "get", module+"@main", ".")
		contains(t, "go.mod", read(t, filepath.Join(user.dir, "go.mod")), commit[:12])
		if got := user.run(t, "go", "run", "."); got != "Hello Tokyo" {
			t.Errorf("the service printed %q", got)
		}
	})
	// Go compiles each version anew, so this only downloads it.
	t.Run("tag", func(t *testing.T) {
		developer(repository, gitSettings...).run(t, "git", "tag", "v0.99.0")
		contains(t, "the download", user.run(t, "go", "mod", "download", "-json", module+"@v0.99.0"), `"Version": "v0.99.0"`, commit)
	})
}

// gitSettings keep Git from the network and from the settings of the user. With a fixed author and
// time, the same files give the same commit, and so the build cache knows them.
var gitSettings = []string{
	"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1",
	"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.org", "GIT_AUTHOR_DATE=2026-01-01T00:00:00Z",
	"GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.org", "GIT_COMMITTER_DATE=2026-01-01T00:00:00Z",
}

// commitWorkingTree makes a repository with one commit, which also has the uncommitted changes.
func commitWorkingTree(t *testing.T) (repository, commit string) {
	repository = t.TempDir()
	git := developer(checkout, append([]string{"GIT_DIR=" + repository, "GIT_WORK_TREE=."}, gitSettings...)...)
	developer(repository, gitSettings...).run(t, "git", "init", "--bare", "--initial-branch=main")
	git.run(t, "git", "add", "--all")
	git.run(t, "git", "commit", "--message=the working tree")
	return repository, git.run(t, "git", "rev-parse", "HEAD")
}

// goSettings make the go command take Reprise from the repository, as docs/start/install.md says. It gets a
// module cache of its own, so that no invented version stays in that of the user. The user's cache is
// its only proxy.
func goSettings(t *testing.T, repository string) []string {
	here := developer(checkout)
	here.run(t, "go", "mod", "download")
	return append([]string{
		"GOPRIVATE=" + module,
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,

		"GOMODCACHE=" + t.TempDir(), "GOPROXY=file://" + here.run(t, "go", "env", "GOMODCACHE") + "/cache/download",
		"GONOPROXY=" + module, "GOSUMDB=off", "GOWORK=off",
		"PATH=" + filepath.Join(here.run(t, "go", "env", "GOROOT"), "bin") + ":" + os.Getenv("PATH"), "GOTOOLCHAIN=local",
		"CGO_ENABLED=0", "GOFLAGS=" + os.Getenv("GOFLAGS") + " -trimpath -modcacherw -buildvcs=false",
	}, gitSettings...)
}

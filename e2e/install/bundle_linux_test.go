//go:build long

package install

import (
	"archive/zip"
	"bufio"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// runNPM installs the npm packages of a real build.
func runNPM(t *testing.T, dist string) {
	p := newNPMProject(t)
	p.install(t, dist)
	contains(t, "the version", p.run(t, "npx", "--no", "reprise", "version", "-o", "json"), `"commit"`)
	runDemo(t, p.run(t, "node", "-p", "process.execPath"), filepath.Join(p.dir, "node_modules/.bin/reprise"))
	reprise := p.run(t, "node", "--input-type=module", "-e", `import { binaryPath } from "@reprise-run/cli"; console.log(binaryPath())`)
	checkLicences(t, filepath.Join(reprise, "../.."), reprise)

	api := freeAddress(t)
	n := launch(t, p.launcher(t, "server", "--samples", "--bootstrap-expect", "1", "--name", "n1", "--data-dir", "data",
		"--api-addr", api, "--peer-addr", freeAddress(t), "--gossip-addr", freeAddress(t)), reprise, api)
	n.awaitReady(t)
	n.greet(t, "Tokyo")
	n.stop(t)
}

// runWheel installs the wheel of a real build.
func runWheel(t *testing.T, wheel string) {
	dir := pipInstall(t, wheel)
	reprise := filepath.Join(dir, "bin/reprise")
	runDemo(t, reprise)
	checkLicences(t, only(t, dir, "*.dist-info/licenses"), reprise)
}

// standIn replaces the program. Its argument is a shell script.
const standIn = "#!/bin/sh\neval \"$1\"\n# "

var bundled = []struct{ target, program, os, cpu, platforms string }{
	{"linux/amd64", "reprise", "linux", "x64", "manylinux2014_x86_64 musllinux_1_1_x86_64"},
	{"linux/arm64", "reprise", "linux", "arm64", "manylinux_2_17_aarch64"},
	{"darwin/amd64", "reprise", "darwin", "x64", "macosx_13_0_x86_64"},
	{"darwin/arm64", "reprise", "darwin", "arm64", "macosx_15_0_arm64"},
	{"windows/amd64", "reprise.exe", "win32", "x64", "win_amd64"},
}

// A build would take minutes for each system, so these packages carry stand-ins.
func TestBundles(t *testing.T) {
	dose.ProofOnly(t, "builds a program, and runs npm and pip")
	tool := filepath.Join(t.TempDir(), "bundle")
	build(t, checkout+"/tools", "./bundle", tool)
	flags := func(kind, version, dist string) []string {
		return append([]string{"-kind", kind, "-version", version, "-time", "1767225600", "-o", dist}, standIns(t)...)
	}
	bundle := func(t *testing.T, version string) (dist string) {
		dist = t.TempDir()
		for _, kind := range []string{"npm", "wheel"} {
			bare(t).run(t, tool, flags(kind, version, dist)...)
		}
		return dist
	}
	const version = "0.5.0-20261226134000.g01234567.dirty"
	dist := bundle(t, version)

	t.Run("all systems, reproducibly", func(t *testing.T) {
		sums := func(dir string) string { return developer(dir).run(t, "sh", "-c", "sha256sum *") }
		first, second := sums(dist), sums(bundle(t, version))
		if first != second {
			t.Errorf("two runs differ:\n%s\n\n%s", first, second)
		}
		if n := len(distTargets(t)); strings.Count(first, ".whl") != n || strings.Count(first, ".tgz") != n+1 {
			t.Errorf("want two packages for each of %v, and the launcher:\n%s", distTargets(t), first)
		}
	})
	t.Run("versions", func(t *testing.T) {
		for version, want := range map[string]string{
			"0.5.0": "0.5.0", "1.0.0-rc.1": "1.0.0rc1", "1.0.0-beta2": "1.0.0b2",
			"0.5.0-20261226134000.g1a2b3c4d": "0.5.0.dev20261226134000+g1a2b3c4d",
			version:                          "0.5.0.dev20261226134000+g01234567.dirty",
		} {
			checkWheel(t, only(t, bundle(t, version), "reprise_cli-"+want+"-py3-none-win_amd64.whl"), want)
		}
		out, err := bare(t).command(t, tool, flags("wheel", "1.0.0-nightly", t.TempDir())...).CombinedOutput()
		contains(t, "the refusal", fmt.Sprint(string(out), err), "1.0.0-nightly has no form for Python", "exit status 1")
	})
	for _, s := range bundled {
		t.Run("pip for "+s.target, func(t *testing.T) {
			for platform := range strings.FieldsSeq(s.platforms) {
				dir := pipInstall(t, "--find-links", dist, "--platform", platform, "--only-binary=:all:", "--pre", "reprise-cli")
				contains(t, "the program", read(t, filepath.Join(dir, "bin", s.program)), standIn+s.target)
			}
		})
	}
	t.Run("npm for other systems", func(t *testing.T) {
		p := newNPMProject(t)
		p.install(t, dist)
		for _, s := range bundled { // as colleagues do, with the same lock file
			p.run(t, "npm", "ci", "--os", s.os, "--cpu", s.cpu)
			only(t, p.dir, "node_modules/@reprise-run/cli-*")
			program := p.run(t, "node", "-p", fmt.Sprintf(`Object.defineProperties(process, {platform: {value: %q}, arch: {value: %q}});
				require("@reprise-run/cli").binaryPath()`, s.os, s.cpu))
			contains(t, "the program", read(t, program), standIn+s.target)
		}
	})
	t.Run("launcher", func(t *testing.T) { checkLauncher(t, dist) })
}

// standIns returns the arguments of tools/bundle for all systems, and for one that it must leave out.
func standIns(t *testing.T) []string {
	args := []string{"plan9/386=" + t.TempDir()}
	for _, s := range bundled {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, "licenses"), 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range map[string]string{s.program: standIn + s.target, "LICENSE": "ours", "licenses/NOTICE": "theirs"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		args = append(args, s.target+"="+dir)
	}
	return args
}

// checkWheel checks what pip does not: that RECORD and the metadata agree with the files and their names.
func checkWheel(t *testing.T, wheel, version string) {
	metadata, about := checkRecord(t, wheel, "reprise_cli-"+version)
	contains(t, "METADATA", metadata, "\nVersion: "+version+"\n", "\nLicense-File: licenses/NOTICE\n")
	contains(t, "WHEEL", about, "\nTag: py3-none-win_amd64\n")
}

// checkRecord returns the files METADATA and WHEEL. base is the name with the version.
func checkRecord(t *testing.T, wheel, base string) (metadata, about string) {
	archive, err := zip.OpenReader(wheel)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	text := func(name string) string {
		data, err := fs.ReadFile(archive, name)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	info := base + ".dist-info/"
	want := []string{info + "RECORD,,"}
	for _, f := range archive.File {
		if f.Name != info+"RECORD" {
			sum := sha256.Sum256([]byte(text(f.Name)))
			want = append(want, fmt.Sprintf("%s,sha256=%s,%d", f.Name, base64.RawURLEncoding.EncodeToString(sum[:]), f.UncompressedSize64))
		}
	}
	if got := strings.Fields(text(info + "RECORD")); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("RECORD has %q, want %q", got, want)
	}
	return text(info + "METADATA"), text(info + "WHEEL")
}

func checkLauncher(t *testing.T, dist string) {
	p := newNPMProject(t)
	p.install(t, dist)
	ends := func(cmd *exec.Cmd, want string) {
		t.Helper()
		out, err := cmd.CombinedOutput()
		contains(t, "the end of "+cmd.String(), fmt.Sprint(string(out), err), want)
	}
	cmd := p.launcher(t, `cat; printf '<%s>' "$2" "$3" >&2; exit 7`, "two $words", "--version")
	cmd.Stdin = strings.NewReader("input")
	ends(cmd, "input<two $words><--version>exit status 7")
	ends(p.launcher(t, "kill -TERM $$"), "signal: terminated")
	ends(p.launcher(t, "kill -KILL $$"), "signal: killed")
	ends(p.launcher(t, "kill -PIPE $$"), "exit status 141")

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		cmd := p.launcher(t, fmt.Sprintf(`trap 'kill $!; exit 42' %d; sleep 60 & echo ready; wait`, signal))
		stdout, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		contains(t, "the end after "+signal.String(), fmt.Sprint(cmd.Wait()), "exit status 42")
	}

	p.run(t, "npm", "ci", "--os", "darwin")
	carrier := "@reprise-run/cli-linux-" + strings.Replace(runtime.GOARCH, "amd64", "x64", 1)
	ends(p.launcher(t), "reprise: the package "+carrier+" is missing")
}

// npmProject is a directory outside the checkout, in which npm is offline and has an empty cache.
type npmProject struct{ shell }

func newNPMProject(t *testing.T) npmProject {
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the test needs npm: %v", err)
	}
	p := npmProject{developer(t.TempDir(), "npm_config_cache="+t.TempDir(), "npm_config_offline=true",
		"npm_config_audit=false", "npm_config_update_notifier=false", "npm_config_ignore_scripts=true")}
	if err := os.WriteFile(filepath.Join(p.dir, "package.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

// install installs the packages as docs/start/install.md says.
func (p npmProject) install(t *testing.T, dist string) {
	p.run(t, "sh", "-c", `npm install --save-optional "$0"/reprise-run-cli-*.tgz`, dist)
}

// launcher returns a command that is killed at the end of the test, together with the program that it starts.
func (p npmProject) launcher(t *testing.T, args ...string) *exec.Cmd {
	cmd := p.command(t, filepath.Join(p.dir, "node_modules/.bin/reprise"), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// pipInstall installs into a new directory, without an index.
func pipInstall(t *testing.T, args ...string) (dir string) {
	s := developer(t.TempDir())
	if os.Getenv("CI") == "" {
		if err := s.command(t, "python3", "-c", "import pip").Run(); err != nil {
			t.Skipf("the test needs python3 with pip: %v", err)
		}
	}
	s.run(t, "python3", append([]string{"-m", "pip", "--isolated", "install", "--no-index", "--no-cache-dir", "--disable-pip-version-check", "--target", s.dir}, args...)...)
	return s.dir
}

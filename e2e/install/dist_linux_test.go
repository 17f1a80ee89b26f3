//go:build long

package install

import (
	"bufio"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestDist(t *testing.T) {
	dose.ProofOnly(t, "builds the archive, the packages and the image")
	dist := t.TempDir()
	developer(checkout, "TARGETS=linux/"+runtime.GOARCH, "PACKAGES=deb rpm image", "DIST="+dist).run(t, "scripts/dist.sh")
	contains(t, "the list of checksums", developer(dist).run(t, "sha256sum", "--check", only(t, dist, "*_checksums.txt")),
		".tar.gz: OK", ".deb: OK", ".rpm: OK", ".image.tar: OK", ".cdx.json: OK")

	empty := t.TempDir()
	developer(empty).run(t, "tar", "-xzf", only(t, dist, "*.tar.gz"))
	files := only(t, empty, "*")
	reprise := filepath.Join(files, "reprise")

	t.Run("commit", func(t *testing.T) {
		if got, want := commitOf(t, reprise), developer(checkout).run(t, "git", "rev-parse", "HEAD"); got != want {
			t.Errorf("the commit is %q, want %q", got, want)
		}
	})
	t.Run("static", func(t *testing.T) { checkStatic(t, reprise) })
	t.Run("licences", func(t *testing.T) { checkLicences(t, files, reprise) })
	t.Run("bill of materials", func(t *testing.T) { checkBill(t, read(t, only(t, dist, "*.cdx.json")), reprise) })
	t.Run("completions", func(t *testing.T) {
		for _, shell := range []string{"bash", "fish", "zsh", "ps1"} {
			contains(t, shell, read(t, filepath.Join(files, "completions", "reprise."+shell)), " __complete ") // each asks the program
		}
	})
	t.Run("demo", func(t *testing.T) { runDemo(t, reprise) })
	t.Run("cluster", func(t *testing.T) { runCluster(t, reprise) })
	t.Run("deb", func(t *testing.T) { runPackage(t, only(t, dist, "*.deb")) })
	t.Run("image", func(t *testing.T) { checkImage(t, only(t, dist, "*.image.tar")) })
	t.Run("compose", func(t *testing.T) { checkCompose(t, only(t, dist, "*.image.tar"), reprise) })
}

// only returns the one file in dir that fits the pattern.
func only(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s in %s: found %v, want one file (%v)", pattern, dir, found, err)
	}
	return found[0]
}

func checkStatic(t *testing.T, reprise string) {
	program, err := elf.Open(reprise)
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		t.Error("the program needs a dynamic linker")
	}
}

// checkLicences compares a directory with the modules that the program itself lists.
func checkLicences(t *testing.T, files, reprise string) {
	info, err := buildinfo.ReadFile(reprise)
	if err != nil {
		t.Fatal(err)
	}
	licences := filepath.Join(files, "licenses")
	list := read(t, filepath.Join(licences, "README.txt"))
	for _, m := range info.Deps {
		contains(t, "the list of modules", list, m.Path+"@"+m.Version)
		if found, err := filepath.Glob(filepath.Join(licences, m.Path, "[LC][IiOo][CcPp]*")); err != nil || len(found) == 0 {
			t.Errorf("%s has neither LICENSE nor COPYING (%v)", m.Path, err)
		}
	}
	for name, text := range map[string]string{
		"LICENSE":             "Apache License",
		"licenses/go/LICENSE": "The Go Authors",
		"licenses/github.com/hashicorp/raft/LICENSE":   "Mozilla Public License",
		"licenses/github.com/minio/minio-go/v7/NOTICE": "MinIO",
	} {
		contains(t, name, read(t, filepath.Join(files, name)), text)
	}
}

func checkBill(t *testing.T, bill, reprise string) {
	info, err := buildinfo.ReadFile(reprise)
	if err != nil {
		t.Fatal(err)
	}
	contains(t, "the bill", bill, `"bomFormat": "CycloneDX"`, "pkg:golang/stdlib@1.", fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, reprise)))))
	for _, m := range info.Deps {
		contains(t, "the bill", bill, `"purl": "pkg:golang/`+m.Path+"@"+strings.ReplaceAll(m.Version, "+", "%2B"))
	}
}

func runCluster(t *testing.T, reprise string) {
	gossip := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	var nodes []*node
	for i, address := range gossip {
		name := fmt.Sprintf("n%d", i+1)
		nodes = append(nodes, startNode(t, []string{reprise, "server", "--name", name, "--data-dir", "data",
			"--gossip-addr", address, "--join", strings.Join(gossip, ","), "--bootstrap-expect", "3"}))
	}
	useCluster(t, nodes)
}

// useCluster uses the nodes n1 to n3. After one has stopped, the others have its work and take more.
func useCluster(t *testing.T, nodes []*node) {
	for _, n := range nodes {
		n.awaitReady(t)
	}
	nodes[0].greet(t, "Tokyo")
	nodes[0].ask(t, "cluster", "safe-to-stop", "n1", "--wait")
	nodes[0].stop(t)
	contains(t, "the result on another node", nodes[1].ask(t, "wait", "Tokyo"), "Hello, Tokyo!")
	nodes[2].greet(t, "Seattle")
}

// runPackage unpacks the package, and starts and stops the node as its unit would.
func runPackage(t *testing.T, deb string) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("only dpkg-deb can unpack the package")
	}
	root := t.TempDir()
	developer(root).run(t, "dpkg-deb", "--raw-extract", deb, root)
	contains(t, "the list of files that an upgrade keeps", read(t, filepath.Join(root, "DEBIAN/conffiles")), "/etc/reprise/reprise.yaml")
	if _, err := os.Stat(filepath.Join(root, "var")); !os.IsNotExist(err) {
		t.Errorf("the package owns something in /var, so a removal could delete data (%v)", err)
	}
	unit := read(t, filepath.Join(root, "usr/lib/systemd/system/reprise.service"))
	setting := func(key string) string {
		found := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(unit)
		if found == nil {
			t.Fatalf("the unit has no %s", key)
		}
		return found[1]
	}
	if timeout, err := time.ParseDuration(setting("TimeoutStopSec") + "s"); err != nil || timeout <= embedded.StopPatience {
		t.Errorf("systemd kills the node after %v, but a stop may take %v (%v)", timeout, embedded.StopPatience, err)
	}
	contains(t, "the configuration", read(t, filepath.Join(root, "etc/reprise/reprise.yaml")), "\ndata-dir: /var/lib/"+setting("StateDirectory")+"\n")

	line := strings.Fields(setting("ExecStart"))
	for i, word := range line {
		if filepath.IsAbs(word) {
			line[i] = root + word
		}
	}
	n := startNode(t, append(line, "--data-dir", "data", "--gossip-addr", freeAddress(t)))
	n.ask(t, "cluster", "create", "--nodes", "1")
	n.awaitReady(t)
	n.greet(t, "Tokyo")
	n.stop(t)
}

// node is a process of "reprise server".
type node struct {
	cmd     *exec.Cmd
	program string
	api     string
	// spoke is closed when the node has printed a line, or has ended.
	spoke chan struct{}
	line  string
}

// startNode starts the command line in an empty directory, with the samples and with free ports.
func startNode(t *testing.T, line []string) *node {
	t.Helper()
	api := freeAddress(t)
	return launch(t, bare(t).command(t, line[0], append(line[1:], "--samples", "--api-addr", api, "--peer-addr", freeAddress(t))...), line[0], api)
}

// launch starts the command of a node that serves at api. Its clients run program.
func launch(t *testing.T, cmd *exec.Cmd, program, api string) *node {
	t.Helper()
	n := &node{cmd: cmd, program: program, api: api, spoke: make(chan struct{})}
	n.cmd.Stderr = t.Output()
	stdout, err := n.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := n.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.cmd.Wait() }) // it has been killed or stopped
	go func() {
		defer close(n.spoke)
		n.line, _ = bufio.NewReader(stdout).ReadString('\n') // awaitReady judges the line
	}()
	return n
}

func (n *node) awaitReady(t *testing.T) {
	t.Helper()
	select {
	case <-n.spoke:
		if !strings.Contains(n.line, "serves on "+n.api) {
			t.Fatalf("%v printed %q", n.cmd, n.line)
		}
	case <-time.After(2 * time.Minute):
		t.Fatalf("%v does not serve", n.cmd)
	}
}

// ask runs a client command of the node's program.
func (n *node) ask(t *testing.T, args ...string) string {
	t.Helper()
	return bare(t).run(t, n.program, append(args, "--address", n.api, "--timeout", "2m")...)
}

// greet runs an orchestration whose ID is the city.
func (n *node) greet(t *testing.T, city string) {
	t.Helper()
	contains(t, "the result", n.ask(t, "start", "hello", "--id", city, "--input", `["`+city+`"]`, "--wait"), "Hello, "+city+"!")
}

func (n *node) stop(t *testing.T) {
	t.Helper()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := n.cmd.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

func freeAddress(t *testing.T) string {
	t.Helper()
	address, err := freeaddr.Loopback()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

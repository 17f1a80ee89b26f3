//go:build long && unix

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestOperatingPage runs the commands of docs/operate/drills.md as they stand there: a disk is lost, a node
// is replaced, removed, and joins again.
func TestOperatingPage(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	page, err := os.ReadFile("../docs/operate/drills.md")
	if err != nil {
		t.Fatal(err)
	}
	script := "set -e\n"
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllSubmatch(page, -1) {
		script += string(block[1])
	}
	out, c := runScript(t, script)
	if !strings.Contains(out, "start it with an empty data directory") {
		t.Error("the removed node does not say how it can join again")
	}
	eventually(t, "all three nodes are there", func() bool {
		d := ask[description](t, c, "cluster")
		return len(d.Nodes) == 3 && !strings.Contains(fmt.Sprint(d.Nodes), "dead")
	})
	c.run(t, "wait", "first").want(t, 0, "[\"Hello, Tokyo!\"]\n")
}

// runScript runs a script that starts nodes as docs/operate/drills.md does. They run until the test ends. It returns the
// output, and a command that calls the first node.
func runScript(t *testing.T, script string) (string, command) {
	ports := freeRange(t)
	script = strings.ReplaceAll(script, "127.0.0.1:40", "127.0.0.1:"+ports)

	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 2*limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = environment("PATH=" + filepath.Dir(program(t)) + ":" + os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.WaitDelay = time.Second // the nodes keep the output open
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the nodes, if any are left
		if t.Failed() {
			t.Logf("%s", &out)
		}
	})
	if err := cmd.Run(); err != nil && cmd.ProcessState.ExitCode() != 0 {
		t.Fatal(err)
	}
	return out.String(), command{env: []string{"REPRISE_ADDRESS=127.0.0.1:" + ports + "11"}}
}

// freeRange returns the first two digits of ports that the nodes n1 to n4 can use.
func freeRange(t *testing.T) string {
	t.Helper()
	for first := 20; first < 30; first++ {
		free := true
		for node := 1; node <= 4; node++ {
			for kind := 1; kind <= 4; kind++ {
				l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d%d%d", first, node, kind))
				if err != nil {
					free = false
					continue
				}
				_ = l.Close()
			}
		}
		if free {
			return fmt.Sprint(first)
		}
	}
	t.Fatal("no ports are free")
	return ""
}

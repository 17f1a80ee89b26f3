package nodes

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/settings"
)

// nodeProcess is a node that runs as a child process, as "reprise server". It stops when
// this process ends, even after kill -9, because its standard input ends then.
type nodeProcess struct {
	name, api string
	args      []string

	cmd   *exec.Cmd
	stdin io.Closer
	// serving is closed when the node has printed that it serves.
	serving chan struct{}
	// ended is closed when the process has ended. err is set before that.
	ended chan struct{}
	err   error
}

// nodeAddresses are the addresses on which a node listens.
type nodeAddresses struct{ api, peer, gossip string }

// freeAddresses finds free loopback addresses for nodes.
func freeAddresses(nodes int) ([]nodeAddresses, error) {
	all := make([]nodeAddresses, nodes)
	for i := range all {
		for _, a := range []*string{&all[i].api, &all[i].peer, &all[i].gossip} {
			var err error
			if *a, err = freeaddr.Loopback(); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// newNodeProcess describes a node and does not start it.
func newNodeProcess(name, dir string, at nodeAddresses, more ...string) *nodeProcess {
	return &nodeProcess{name: name, api: at.api, args: append([]string{
		"server", "--attached", "--samples", "--samples-yield", "--name", name, "--data-dir", settings.LiteralPath(dir),
		"--api-addr", at.api, "--peer-addr", at.peer, "--gossip-addr", at.gossip,
	}, more...)}
}

// start starts the process, which writes its log to log. Other users of log must be
// synchronized with it.
func (n *nodeProcess) start(log io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	n.cmd = exec.Command(self, n.args...)
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "REPRISE_") { // a node's settings are its arguments
			n.cmd.Env = append(n.cmd.Env, v)
		}
	}
	n.cmd.Stderr = log
	stdout, err := n.cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("start node %s: %w", n.name, err)
	}
	if n.stdin, err = n.cmd.StdinPipe(); err != nil {
		return fmt.Errorf("start node %s: %w", n.name, err)
	}
	if err := n.cmd.Start(); err != nil {
		return fmt.Errorf("start node %s: %w", n.name, err)
	}
	n.serving, n.ended = make(chan struct{}), make(chan struct{})
	serving, ended := n.serving, n.ended
	go func() {
		defer close(ended)
		lines := bufio.NewScanner(stdout)
		for first := true; lines.Scan(); first = false {
			cli.Printf(log, "%s\n", cli.Layout(lines.Text()))
			if first {
				close(serving)
			}
		}
		n.err = n.cmd.Wait()
	}()
	return nil
}

// ready waits until the node serves.
func (n *nodeProcess) ready(ctx context.Context) error {
	select {
	case <-n.serving:
		return nil
	case <-n.ended:
		return fmt.Errorf("node %s stopped, see its log: %w", n.name, orEnd(n.err))
	case <-ctx.Done():
		return fmt.Errorf("node %s is not ready: %w", n.name, context.Cause(ctx))
	}
}

// kill ends the process at once, as kill -9 does, and waits for its end.
func (n *nodeProcess) kill() error {
	if err := n.cmd.Process.Kill(); err != nil {
		return fmt.Errorf("kill node %s: %w", n.name, err)
	}
	<-n.ended
	return nil
}

// longestStopGrace is [cluster.Node.WorkerStopGrace] with default settings.
const longestStopGrace = 2 * cluster.DefaultStopGrace

// stopAll asks all nodes to stop and waits until they have ended. It kills a node that
// takes too long.
func stopAll(nodes []*nodeProcess) {
	var all sync.WaitGroup
	for _, n := range nodes {
		if n.cmd == nil || n.cmd.Process == nil {
			continue
		}
		all.Go(func() {
			if n.cmd.Process.Signal(syscall.SIGTERM) != nil {
				_ = n.stdin.Close() // for systems without signals; the node may have ended
			}
			patience := time.NewTimer(longestStopGrace + embedded.StopPatience + 5*time.Second)
			defer patience.Stop()
			select {
			case <-n.ended:
			case <-patience.C:
				_ = n.kill() // it may have ended just now
			}
		})
	}
	all.Wait()
}

// prefixed writes each line with a prefix. Several writers can share out, guarded by mu.
type prefixed struct {
	mu     *sync.Mutex
	out    io.Writer
	prefix string
	rest   []byte
}

func (w *prefixed) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = append(w.rest, p...)
	for {
		line, rest, found := strings.Cut(string(w.rest), "\n")
		if !found {
			return len(p), nil
		}
		w.rest = []byte(rest)
		if err := cli.Printf(w.out, "%s%s\n", w.prefix, cli.Layout(line)); err != nil {
			return 0, err
		}
	}
}

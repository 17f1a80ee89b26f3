package nodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/settings"
)

// maxUpNodes is the size limit of a local cluster.
const maxUpNodes = 9

// UpCommand returns "reprise up".
func UpCommand(p *cli.Program) *cobra.Command {
	var count, port int
	var dir string
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run a local cluster with sample orchestrations until Ctrl-C",
		Long: `Run a local cluster with the sample orchestrations hello and wordcount until Ctrl-C. All
other commands find it without --address. It prints the address of the console. A worker
that binds the name of a sample replaces it. To debug a worker, use "reprise dev".

The next start continues with the same data. With more --nodes, the cluster grows. If
you kill a node, the others take over its work, and it starts again after a few seconds.`,
		Args: cobra.NoArgs,
	}
	f := cmd.Flags()
	f.IntVar(&count, "nodes", 3, "number of nodes, each a process of its own")
	f.StringVar(&dir, "data-dir", "reprise-data", "`directory` for the data of the cluster; created if missing")
	f.IntVar(&port, "port", defaultPort, "port of the first node; the cluster uses up to 84 ports from there")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if count < 1 || count > maxUpNodes {
			return cli.Usage("--nodes %d: want 1 to %d", count, maxUpNodes)
		}
		if last := port + 10*(maxUpNodes-1) + 3; port < 1 || last > 65535 {
			return cli.Usage("--port %d: the cluster uses the ports from there up to %d, and all must be from 1 to 65535", port, last)
		}
		ctx, stop := untilStopSignal(cmd.Context())
		defer stop()
		return up(ctx, p, count, port, dir)
	}
	return cmd
}

// defaultPort is the port of client.DefaultAddress.
const defaultPort = 4001

// upAddresses returns the three addresses of node i. With port 4001, node 0 has the ports
// 4001 to 4003, node 1 has 4011 to 4013, and so on.
func upAddresses(port, i int) nodeAddresses {
	at := func(offset int) string { return "127.0.0.1:" + strconv.Itoa(port+10*i+offset) }
	return nodeAddresses{at(0), at(1), at(2)}
}

// upHTTP returns the HTTP address of node i, which has the port after those of [upAddresses].
func upHTTP(port, i int) string { return "127.0.0.1:" + strconv.Itoa(port+10*i+3) }

// upNodes describes the processes. If no node has a directory yet, all of them create the
// cluster together. Otherwise the nodes without a directory join it.
func upNodes(count, port int, dir string) []*nodeProcess {
	var join []string
	members := 0 // nodes that create the cluster, or have created it
	path := func(i int) string { return filepath.Join(dir, fmt.Sprintf("n%d", i+1)) }
	for i := range count {
		join = append(join, upAddresses(port, i).gossip)
		if _, err := os.Stat(path(i)); err == nil {
			members++
		}
	}
	if members == 0 {
		members = count
	}
	var nodes []*nodeProcess
	for i := range count {
		more := []string{"--http", upHTTP(port, i)}
		if each := strings.TrimSpace(os.Getenv(settings.VariableName("memory"))); each != "" {
			more = append(more, "--memory", each) // the nodes get none of our variables
		} else if l := memory.OfProcess(0); l.Source != memory.FromGo {
			more = append(more, "--memory", fmt.Sprint(l.Bytes/int64(count))) // they share a machine or a cgroup
		}
		if count > 1 {
			more = append(more, "--join", strings.Join(join, ","))
		}
		if i < members {
			more = append(more, "--bootstrap-expect", strconv.Itoa(members))
		}
		nodes = append(nodes, newNodeProcess(fmt.Sprintf("n%d", i+1), path(i), upAddresses(port, i), more...))
	}
	return nodes
}

func up(ctx context.Context, p *cli.Program, count, port int, dir string) (err error) {
	if err := makeIgnoredDir(dir); err != nil {
		return cli.Usage("create the cluster's directory: %w", err)
	}
	nodes := upNodes(count, port, dir)
	defer func() { stopAll(nodes) }()
	var mu sync.Mutex // of both outputs
	logs := func(n *nodeProcess) io.Writer { return &prefixed{mu: &mu, out: p.Stderr, prefix: n.name + " | "} }
	for _, n := range nodes {
		if err := n.start(logs(n)); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.ready(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	mu.Lock()
	for _, n := range nodes {
		cli.Printf(p.Stdout, "node %s is ready: %s (process %d)\n", n.name, n.api, n.cmd.Process.Pid)
	}
	cli.Printf(p.Stdout, "\nConsole: http://%s/console/\n", upHTTP(port, 0))
	address := ""
	if port != defaultPort {
		address = " --address " + nodes[0].api
	}
	cli.Printf(p.Stdout, "\nThe cluster is ready; Ctrl-C stops it. Now try, in another terminal:\n  reprise start hello --input '[\"Tokyo\",\"Seattle\"]' --wait%s\n\n", address)
	mu.Unlock()
	var keepers sync.WaitGroup
	down := make([]error, count)
	for i, n := range nodes {
		keepers.Go(func() {
			down[i] = n.keep(ctx, logs(n), func(format string, args ...any) {
				mu.Lock()
				defer mu.Unlock()
				cli.Printf(p.Stdout, format+"\n", args...)
			})
		})
	}
	keepers.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return errors.Join(down...)
}

// restartPause is how long a killed node stays down: long enough to see that the others
// take over.
const restartPause = 3 * time.Second

// keep starts the node again when it ends, until ctx is done. It returns an error if the
// node does not start any more.
func (n *nodeProcess) keep(ctx context.Context, log io.Writer, say func(string, ...any)) error {
	for {
		select {
		case <-n.ended:
		case <-ctx.Done():
			return nil
		}
		if ctx.Err() != nil {
			return nil
		}
		say("node %s stopped (%v); the others take over, and it starts again in %v", n.name, orEnd(n.err), restartPause)
		if !chans.Sleep(ctx, restartPause) {
			return nil
		}
		err := n.start(log)
		if err == nil {
			err = n.ready(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			say("node %s stays down: %v", n.name, err)
			return err
		}
		say("node %s is ready again: %s (process %d)", n.name, n.api, n.cmd.Process.Pid)
	}
}

var errEndedByItself = errors.New("exit status 0")

func orEnd(err error) error {
	if err == nil {
		return errEndedByItself
	}
	return err
}

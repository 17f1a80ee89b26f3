//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/worker"
)

// The program of the previous release has this file and upgradecalls_test.go, too; see [todaysCode]. So both may only
// use what both releases have.

// operatorCall is something that a program asks of the node at one address. It returns a text for the test.
type operatorCall func(ctx context.Context, c *client.Client, address string, args []string) (string, error)

var operatorCalls = map[string]operatorCall{
	"forwarded": func(ctx context.Context, c *client.Client, _ string, _ []string) (_ string, all error) {
		for _, call := range forwardedCalls {
			if err := call.use(ctx, c); err != nil {
				all = errors.Join(all, fmt.Errorf("%s: %v", call.name, err))
			}
		}
		return "", all
	},
	"procedure": followProcedure,
	"service":   startService,
	"canary": func(ctx context.Context, c *client.Client, _ string, args []string) (string, error) {
		return "", c.SetCanary(ctx, history.Canary{Release: args[0], Percent: 50})
	},
	"edition": func(ctx context.Context, c *client.Client, _ string, args []string) (string, error) {
		hub, err := c.TaskHub(ctx)
		if err = errors.Join(err, json.Unmarshal([]byte(`{"edition":`+args[0]+`}`), &hub.Settings)); err != nil { // only 0.6 has the field
			return "", err
		}
		return "", c.SetTaskHub(ctx, hub.Name, &hub.Settings, "edition")
	},
	"connected": func(ctx context.Context, c *client.Client, _ string, args []string) (string, error) {
		known, err := c.Releases(ctx)
		return fmt.Sprint(slices.ContainsFunc(known.All, func(r history.ReleaseUse) bool { return r.Release == args[0] && r.Workers > 0 })), err
	},
	"waiters": func(ctx context.Context, c *client.Client, _ string, args []string) (string, error) {
		d, err := c.Queues().Get(ctx, history.QueueQuery{Queue: args[0], Key: &args[1]})
		return fmt.Sprint(len(d.Waiters)), err
	},
	"rewind": func(ctx context.Context, c *client.Client, _ string, args []string) (string, error) {
		id, opts := history.InstanceID(args[0]), client.RewindOptions{Undone: history.Undone(args[1])}
		err := c.RewindWith(ctx, id, opts)
		if _, advice, asks := strings.Cut(fmt.Sprint(err), "add --redo "); asks { // an old history does not tell who has read a key
			step, _, _ := strings.Cut(advice, ";")
			opts.Guard = &history.Guard{Decisions: []history.Decision{{Choice: "redo", Step: step}}}
			err = c.RewindWith(ctx, id, opts)
		}
		return "", err
	},
}

// callNode makes one of the [operatorCalls] with the client of this program.
func callNode(ctx context.Context, address, name string, args ...string) (string, error) {
	c, err := client.Dial([]string{address}, client.WithGivenAddressesOnly(), client.WithPatience(limit))
	if err != nil {
		return "", err
	}
	answer, err := operatorCalls[name](ctx, c, address, args)
	return answer, errors.Join(err, c.Close())
}

// followProcedure makes the calls of docs/operate/upgrades.md and of the Helm chart, while the nodes have different
// releases. It returns the releases.
func followProcedure(ctx context.Context, c *client.Client, _ string, _ []string) (string, error) {
	d, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	var names, releases []string
	for _, n := range d.Nodes {
		names, releases = append(names, n.Name), append(releases, n.Release)
	}
	if cost, err := c.SafeToStopNodes(ctx, names[:2]...); err != nil || len(cost.Partitions) == 0 {
		return "", fmt.Errorf("stop two of three nodes: %+v, %v", cost, err)
	}
	if _, err := c.SafeToStop(ctx, names[0]); err != nil {
		return "", err
	}
	if done, err := c.CreateCluster(ctx, len(names), nil); err != nil || done.Created || done.ClusterID != d.ID {
		return "", fmt.Errorf("create the cluster again: %+v, %v", done, err)
	}
	if level, err := c.UpgradeCluster(ctx); !errors.Is(err, client.ErrRefused) && (err != nil || level != d.FormatLevel) {
		return "", fmt.Errorf("raise the format level too early: %d, %v", level, err)
	}
	return strings.Join(releases, " "), nil
}

// startService runs a worker that declares a queue and a schedule, and then checks its code with preflight. The argument
// names all three.
func startService(ctx context.Context, c *client.Client, address string, args []string) (_ string, err error) {
	name, registry := args[0], reprise.NewRegistry()
	code := reprise.NewOrchestrator[reprise.None, reprise.None](name)
	reprise.Bind(registry, code, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		return reprise.None{}, o.Sleep(time.Hour)
	})
	reprise.DeclareQueue(registry, reprise.NewQueue(name, reprise.PerKey(1)))
	reprise.Schedule(registry, name, code, reprise.None{}, reprise.Cron("@yearly"))

	ctx, stop := context.WithTimeout(ctx, limit)
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- worker.Run(ctx, c, registry, worker.WithLogger(slog.New(slog.DiscardHandler)))
	}()
	defer func() {
		stop()
		err = errors.Join(err, <-ended)
	}()
	for err = client.ErrNotFound; errors.Is(err, client.ErrNotFound); time.Sleep(50 * time.Millisecond) { // nothing tells when it has declared
		_, err = c.Schedules().Get(ctx, name)
	}
	if err != nil {
		return "", err
	}
	id, err := c.Start(ctx, name, nil, client.InQueueNamed(name, "acme")) // a worker declares its queues first
	if err != nil {
		return "", err
	}
	err = preflight.Command(ctx, io.Discard, address, registry, client.WithGivenAddressesOnly())
	return "", errors.Join(err, c.Terminate(ctx, id, nil))
}

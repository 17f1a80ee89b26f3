//go:build long

package javascript

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

const atATime = 64

var jsStorm = reprise.NewOrchestrator[int, []int]("storm") // in storm.js

// TestStorm kills workers and nodes at random while 64 orchestrations at a time run on JavaScript
// workers. Each must end with the right result, and record each activity once.
func TestStorm(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and Node.js")
	s := storm{t: t, project: project(t), ended: make(chan struct{})}
	ctx, cancel := context.WithTimeout(t.Context(), *stormFlag+3*time.Minute)
	defer cancel()
	s.cluster = startCluster(ctx, t)
	seed := cmp.Or(*seedFlag, dose.Seed(1))
	t.Logf("-seed=%d", seed)
	s.random = rand.New(rand.NewPCG(seed, 0))
	api, err := client.Dial(s.cluster.APIAddrs(), client.WithPatience(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	defer func() {
		for i := range s.workers {
			s.killWorker(i)
		}
	}()
	for i := range s.workers {
		if err := s.startWorker(i); err != nil {
			t.Fatal(err)
		}
	}

	var started atomic.Int64
	var over atomic.Bool
	group, running := errgroup.WithContext(ctx)
	for range atATime {
		group.Go(func() error {
			for !over.Load() {
				if err := runOne(running, api, int(started.Add(1))); err != nil {
					return err
				}
				select {
				case s.ended <- struct{}{}:
				default:
				}
			}
			return nil
		})
	}
	rounds := 0
	group.Go(func() error {
		defer over.Store(true)
		for end := time.Now().Add(*stormFlag); rounds < 2 || time.Now().Before(end); rounds++ {
			began := time.Now()
			if err := s.round(running); err != nil {
				return err
			}
			t.Logf("round %d took %.1f s; %d orchestrations have started", rounds+1, time.Since(began).Seconds(), started.Load())
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d orchestrations; killed %d nodes and as many workers", started.Load(), rounds)
}

// runOne runs orchestration n and checks it.
func runOne(ctx context.Context, api *client.Client, n int) error {
	id := history.InstanceID(fmt.Sprint("storm-", n))
	patience, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	got, err := client.Execute(patience, api, jsStorm, n, client.WithID(id))
	if err != nil {
		why, whyErr := api.Why(ctx, id)
		return fmt.Errorf("run %s: %w\nwhy (error %v): %+v", id, err, whyErr, why)
	}
	if want := []int{4*n + 2, 4*n + 4, 4*n + 6, n}; !slices.Equal(got, want) {
		return fmt.Errorf("%s returned %v, want %v", id, got, want)
	}
	if err := checkActivities(ctx, api, id, map[int32]int{1: 1, 2: 1, 3: 1}); err != nil {
		return err
	}
	return checkActivities(ctx, api, id+"-child", map[int32]int{1: 1})
}

// checkActivities checks how often the history schedules and completes each task.
func checkActivities(ctx context.Context, api *client.Client, id history.InstanceID, want map[int32]int) error {
	scheduled, completed := map[int32]int{}, map[int32]int{}
	for event, err := range client.Attach(api, jsStorm, id).History(ctx) {
		if err != nil {
			return fmt.Errorf("read the history of %s: %w", id, err)
		}
		switch body := event.Body.(type) {
		case *history.TaskScheduled:
			scheduled[event.ID]++
		case *history.TaskCompleted:
			completed[body.TaskID]++
		}
	}
	if !maps.Equal(scheduled, want) || !maps.Equal(completed, want) {
		return fmt.Errorf("%s scheduled the tasks %v and completed %v, want %v", id, scheduled, completed, want)
	}
	return nil
}

// storm kills and starts processes. Only ended is safe for concurrent use.
type storm struct {
	t       *testing.T
	project Project
	cluster *testcluster.Cluster
	random  *rand.Rand
	workers [3]*exec.Cmd
	ended   chan struct{} // tells a waiting round that an orchestration has ended
}

// round kills a node and a worker in a random order, and starts them again. Some orchestrations
// must end before each of these steps.
func (s *storm) round(ctx context.Context) error {
	node, worker := s.cluster.Nodes[s.random.IntN(len(s.cluster.Nodes))], s.random.IntN(len(s.workers))
	steps := []func() error{node.Kill, func() error { return node.Start(ctx) }}
	steps = slices.Insert(steps, s.random.IntN(3), func() error {
		s.killWorker(worker)
		return s.startWorker(worker)
	})
	for _, step := range steps {
		for range 1 + s.random.IntN(atATime) {
			select {
			case <-s.ended:
			case <-ctx.Done():
				return fmt.Errorf("wait for orchestrations to end: %w", ctx.Err())
			}
		}
		if err := step(); err != nil {
			return err
		}
	}
	return s.cluster.Ready(ctx)
}

func (s *storm) startWorker(i int) error {
	cmd := s.project.Command(s.t.Context(), "storm.js", fmt.Sprint(i))
	cmd.Env, cmd.Stderr = environment(s.cluster), s.t.Output()
	if _, err := cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start worker %d: %w", i, err)
	}
	s.workers[i] = cmd
	return nil
}

func (s *storm) killWorker(i int) {
	cmd := s.workers[i]
	if cmd == nil {
		return
	}
	s.workers[i] = nil
	if err := cmd.Process.Kill(); err != nil {
		s.t.Errorf("kill worker %d: %v", i, err)
	}
	if err := cmd.Wait(); cmd.ProcessState.Exited() {
		s.t.Errorf("worker %d ended by itself: %v", i, err)
	}
}

package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// talk says what an agent does.
type talk struct{ Steps, MessageBytes int }

// prompt is what the agent sends at each step. Fields change before and after the conversation.
type prompt struct {
	Step         int
	Messages     []chatMessage
	Left         int
	MessageBytes int
}

type chatMessage struct{ Role, Text string }

var (
	talker   = reprise.NewOrchestrator[talk, int]("bench.talker")
	askModel = reprise.NewActivity[prompt, chatMessage]("bench.ask-model")
)

func init() {
	badDayCode = append(badDayCode, func(r *reprise.Registry) {
		reprise.Bind(r, talker, converse)
		reprise.Bind(r, askModel, func(_ context.Context, p prompt) (chatMessage, error) {
			if len(p.Messages) != p.Step {
				return chatMessage{}, fmt.Errorf("step %d has got %d messages", p.Step, len(p.Messages))
			}
			rng, text := rand.New(rand.NewPCG(uint64(p.Step), 1)), make([]byte, p.MessageBytes)
			for i := range text {
				text[i] = "abcdefghijklmnopqrstuvwxyz .,01"[rng.IntN(31)]
			}
			return chatMessage{"assistant", string(text)}, nil
		})
	})
}

// converse waits for an event before its last step, and returns how many bytes of text it has.
func converse(o *reprise.Orchestration, in talk) (bytes int, err error) {
	var messages []chatMessage
	for i := range in.Steps {
		if i == in.Steps-1 {
			if _, err := goOn.Await(o); err != nil {
				return 0, err
			}
		}
		m, err := askModel.Call(o, prompt{i, messages, in.Steps - i, in.MessageBytes})
		if err != nil {
			return 0, err
		}
		messages, bytes = append(messages, m), bytes+len(m.Text)
	}
	return bytes, nil
}

// BenchmarkW16 runs one agent that sends its whole conversation at each step, on nodes of 512 MiB. Before the last
// step, the node that leads it is killed. In the end it is forked.
func BenchmarkW16(b *testing.B) {
	talks := []talk{{111, 8650}, {100, 2000}, {1000, 2000}}
	if testing.Short() {
		talks = talks[1:2]
	}
	for _, in := range talks {
		b.Run(fmt.Sprint("steps=", in.Steps), func(b *testing.B) { runConversation(b, in) })
	}
}

func runConversation(b *testing.B, in talk) {
	const limit = 512 << 20
	ctx, cancel := context.WithTimeout(b.Context(), 4*time.Minute)
	defer cancel()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	// With few partitions, many neighbours share that of the agent.
	c, api := startCluster(b, func(c *testcluster.Config) { c.Partitions, c.Env = c.Nodes, []string{fmt.Sprint("GOMEMLIMIT=", limit)} })
	before, err := readAll(ctx, c)
	must(err)
	began := time.Now()
	h, err := client.Run(ctx, api, talker, in)
	must(err)
	must(awaitsEvent(ctx, h))
	b.ReportMetric(time.Since(began).Seconds(), "s-to-talk")
	after, err := readAll(ctx, c)
	must(err)
	hub, err := api.TaskHub(ctx)
	must(err)
	size, logBytes := int64(in.Steps*in.MessageBytes), int64(after.stats.Work.EntryBytes-before.stats.Work.EntryBytes)
	b.ReportMetric((after.usage.CPU - before.usage.CPU + after.own.CPU - before.own.CPU).Seconds(), "cpu-s-to-talk")
	b.ReportMetric((after.workersCPU - before.workersCPU).Seconds(), "worker-cpu-s-to-talk")
	b.ReportMetric(float64(size), "B-conversation")
	b.ReportMetric(float64(hub.Bytes), "B-stored")
	b.ReportMetric(float64(logBytes), "B-log")
	b.ReportMetric(float64(after.usage.WrittenBytes-before.usage.WrittenBytes)/float64(len(c.Nodes)), "B-written/node")
	if hub.Bytes > 3*size || logBytes > 4*size {
		b.Errorf("a conversation of %d bytes has stored %d, and put %d into the log", size, hub.Bytes, logBytes)
	}

	var leader *testcluster.Node
	for i, report := range c.Reports(ctx) {
		if report != nil && report.Stats.Work.Turns >= uint64(in.Steps) {
			leader = c.Nodes[i]
		}
	}
	if leader == nil {
		b.Fatal("the agent has changed its leader by itself")
	}
	must(leader.Kill())
	must(leader.Start(ctx))
	must(c.Balanced(ctx))
	harm := beside(b, c, func() {
		began = time.Now()
		if err := finishConversation(ctx, api, h, int(size)); err != nil {
			b.Error(err)
		}
		b.ReportMetric(time.Since(began).Seconds(), "s-to-replay")
	})
	harm.peakRSSBytes = max(harm.peakRSSBytes, after.usage.PeakRSSBytes)
	if harm.report(b); harm.peakRSSBytes > limit {
		b.Errorf("a node had %d MiB; its limit is %d", harm.peakRSSBytes>>20, limit>>20)
	}

	began = time.Now()
	repeats := client.ForkOptions{Undone: history.Undone("").AllowRepeats()}
	fork, err := api.ForkWith(ctx, h.ID(), 3*in.Steps-1, repeats) // where it has waited for its event
	must(err)
	b.ReportMetric(time.Since(began).Seconds(), "s-to-fork")
	must(finishConversation(ctx, api, client.Attach(api, talker, fork.ID), int(size)))
}

func finishConversation(ctx context.Context, api *client.Client, h client.Handle[int], want int) error {
	if err := client.Raise(ctx, api, h.ID(), goOn, reprise.None{}); err != nil {
		return err
	}
	for in, err := range h.Watch(ctx) {
		if err != nil {
			return err
		}
		if in.Parked != "" {
			return fmt.Errorf("the agent was parked: %s", in.Parked)
		}
	}
	bytes, err := h.Result(ctx)
	if err == nil && bytes != want {
		err = fmt.Errorf("the conversation has %d bytes, want %d", bytes, want)
	}
	return err
}

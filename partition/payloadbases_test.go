package partition

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// Each message is a result, and then a part of the next input. So twice the messages is the least that can be stored.
func TestManyConversations(t *testing.T) {
	const steps, messageBytes = 20, 2500
	for _, c := range []struct {
		threads, perTurn, introduction, window int
		shuffled                               bool
		most                                   float64
	}{
		{threads: 16, perTurn: 1, most: 2.3},
		{threads: 16, perTurn: 16, introduction: 20_000, most: 2.3},
		{threads: 64, perTurn: 1, most: 2.4},
		{threads: 64, perTurn: 64, most: 2.4},
		{threads: 64, perTurn: 5, introduction: 50_000, shuffled: true, most: 2.6},
		{threads: 64, perTurn: 1, window: 8, most: 2.4},
		{threads: 640, perTurn: 50, most: 5}, // whole payloads are 11.5 times the messages
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			if c.threads > 16 {
				dose.FullOnly(t, "compares many megabytes")
			}
			rng := rand.New(rand.NewPCG(1, 1))
			introduction, threads := words(rng, c.introduction), make([][][]byte, c.threads)
			g := newAgent(t, new(PayloadCache), nil, call(nil))
			for step := range steps {
				if c.shuffled {
					rng.Shuffle(len(threads), func(i, j int) { threads[i], threads[j] = threads[j], threads[i] })
				}
				for some := range slices.Chunk(threads, c.perTurn) {
					var arrived, decided []history.Body
					for i := range some {
						message := words(rng, messageBytes)
						if some[i] = append(some[i], message); c.window > 0 && step >= c.window {
							some[i] = some[i][1:]
						}
						arrived = append(arrived, &history.EventRaised{Name: "reply", Input: message})
						decided = append(decided, call(slices.Concat(fmt.Append(nil, step), introduction, bytes.Join(some[i], []byte(",")))))
					}
					if g.turn(arrived, decided...); len(g.r.bases) > maxBases+maxHeldBases {
						t.Fatalf("the record lists %d bases", len(g.r.bases))
					}
				}
				if g.cache = new(PayloadCache); c.threads > 16 { // another leader takes over
					g.want = nil
				}
			}
			ratio := float64(g.r.Bytes) / float64(c.introduction+c.threads*steps*messageBytes)
			if t.Logf("stored %.2f times; %d bases", ratio, len(g.r.bases)); ratio > c.most {
				t.Errorf("want at most %.1f times", c.most)
			}
			if g.want != nil {
				g.verify()
			}
		})
	}
}

// Each turn writes the record, so bases that nothing continues must not pile up in it.
func TestRecordWithoutConversationsStaysSmall(t *testing.T) {
	for _, passes := range []int{1, 3} { // of each item, through steps that add to it
		rng, g := rand.New(rand.NewPCG(1, 1)), newAgent(t, new(PayloadCache), nil, call(nil))
		for range 600 / passes {
			item := words(rng, 3000)
			for i := range passes {
				if g.step(nil, item[:2600+200*i]); len(g.r.bases) > 5*maxBases {
					t.Fatalf("%d passes: the record lists %d bases", passes, len(g.r.bases))
				}
			}
		}
	}
}

// A base of the same turn is read from the turn's own rows if the cache has no room for it.
func TestBaseOfTheSameTurnLeavesTheCache(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	p := words(rng, 9000)
	roomy := append(make([]byte, 0, writerCacheBytes+1), words(rng, 3000)...)
	g := newAgent(t, new(PayloadCache), nil, call(p[:7000]), call(p[:8000]), call(roomy), call(p))
	if g.verify(); g.r.Bytes > 13_000 || g.cache.Bytes() > writerCacheBytes {
		t.Errorf("%d bytes are stored, and %d cached", g.r.Bytes, g.cache.Bytes())
	}
}

// Each item is the input of two steps, so it gets a lease. Later, the run has only small payloads.
func TestRecordOfAPipelineStaysSmall(t *testing.T) {
	const atOnce = 20
	rng, g := rand.New(rand.NewPCG(1, 1)), newAgent(t, new(PayloadCache), nil, call(nil))
	var items [][]byte
	for i := range 600 {
		items = append(items, words(rng, 8000))
		g.turn(nil, call(items[i]))
		g.turn(nil, call(items[max(i-atOnce, 0)]))
	}
	if t.Logf("%d bases, %d bytes", len(g.r.bases), g.r.Bytes); len(g.r.bases) > 7*maxBases || g.r.Bytes > 700*8000 {
		t.Error("want few bases, and most items stored once")
	}
	for range 200 {
		g.turn(nil, call(nil))
	}
	if len(g.r.bases) > maxBases {
		t.Errorf("the record still lists %d bases", len(g.r.bases))
	}
}

package leader

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/history"
)

// fakeStage keeps the values that a leader stages, and holds it up until majority is closed.
type fakeStage struct {
	majority chan struct{}
	values   [][]byte
	held     int // calls that were not dropped
}

func withFakeStage(t *testing.T, test func(*stepper, *fakeStage)) {
	synctest.Test(t, func(t *testing.T) {
		s, f := newStepper(t), &fakeStage{majority: make(chan struct{})}
		s.loop.cfg.Stage = func(_ context.Context, head []byte, rests [][]byte) func() {
			for _, rest := range rests {
				f.values = append(f.values, slices.Concat(head, rest))
			}
			f.held++
			<-f.majority
			return func() { f.held-- }
		}
		test(s, f)
	})
}

// runWith starts an instance with an input, and runs its first episode until that has returned or is held up.
func (s *stepper) runWith(id, name string, inputBytes int) {
	start, input := s.start(id, name), make(history.Payload, inputBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input) // never fails
	start.command.(*startCommand).Input = input
	s.step(start)
	inputs := s.episodes()
	synctest.Wait()
	s.step(slices.Concat(inputs, s.episodes())...)
}

func TestLongPayloadGoesAheadOfItsTurn(t *testing.T) {
	withFakeStage(t, func(s *stepper, f *fakeStage) {
		s.runWith("long", "echo", 1<<20)
		s.expect("turns before a majority has the payload", s.loop.stats.Turns, uint64(0))
		s.runWith("neighbour", "echo", 100<<10)
		s.expect("turns of the neighbour", s.loop.stats.Turns, uint64(1))
		s.log.commit(1)
		s.step()

		close(f.majority)
		synctest.Wait()
		s.step(s.episodes()...)
		s.expect("turns", s.loop.stats.Turns, uint64(2))
		s.expect("staged payloads, of an input and the same output", f.held, 1)
		proposed := slices.Concat(s.log.entries...)
		for i, value := range f.values {
			if !bytes.Contains(proposed, value) {
				t.Errorf("no row has staged value %d, so the log would write it again", i)
			}
		}
		for len(s.log.entries) > 0 {
			s.expect("staged payloads before the commit", f.held, 1)
			s.log.commit(1)
			s.step()
		}
		s.expect("staged payloads after the commit", f.held, 0)
	})
}

// A staged payload keeps its file, so it must be dropped although no entry gets it.
func TestStagedPayloadOfALateEpisodeIsDropped(t *testing.T) {
	withFakeStage(t, func(s *stepper, f *fakeStage) {
		s.runWith("a", "sleep:1h", 1<<20)
		s.expect("staged payloads", f.held, 1)
		s.loop.episodes.jobs[0].instance.job = nil // the instance has gone on without it
		close(f.majority)
		synctest.Wait()
		s.step(s.episodes()...)
		s.expect("late episodes", s.loop.stats.LateEpisodes, uint64(1))
		s.expect("staged payloads", f.held, 0)
	})
}

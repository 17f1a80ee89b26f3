package leader

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

func TestWorkerGathering(t *testing.T) {
	const ms, took, pause = time.Millisecond, time.Millisecond, workerPauseCommits * time.Millisecond
	commit := func(w *workerGathering, activities int, now time.Duration) {
		inGo := &attempt{instance: &loadedInstance{record: &partition.Record{}}}
		onWorker := &attempt{instance: &loadedInstance{record: &partition.Record{Worker: &history.WorkerState{}}}}
		w.committed(&entry{turns: 2, dispatch: append(slices.Repeat([]*attempt{onWorker}, activities), inGo)}, took, now)
	}
	job := func(w *workerGathering, now time.Duration) {
		w.runningJobs++
		w.jobEnded(now)
	}
	// steps ends an activity in each of the first n milliseconds, with the episode that takes its result.
	steps := func(n time.Duration) func(*workerGathering) {
		return func(w *workerGathering) {
			for i := range n {
				w.activityEnded(ms, (1+i)*ms)
				job(w, (1+i)*ms)
			}
		}
	}
	for name, c := range map[string]struct {
		jobs, activities int // at the commit
		then             func(*workerGathering)
		ranGo            bool
		want             time.Duration
	}{
		"workers have nothing":         {want: 0},
		"a job runs":                   {jobs: 1, want: pause},
		"one of two jobs has ended":    {jobs: 2, then: func(w *workerGathering) { w.jobEnded(ms) }, want: ms + pause},
		"activities run":               {activities: 2, want: pause},
		"one of two has ended":         {activities: 2, then: steps(1), want: ms + pause},
		"both have ended":              {activities: 2, then: steps(2), want: 0},
		"answers come for a long time": {activities: 100, then: steps(99), want: longestWorkerGathering},
		"an answer is too late":        {activities: 2, then: func(w *workerGathering) { w.activityEnded(ms, pause) }, want: pause},
		"an older activity has ended":  {activities: 1, then: func(w *workerGathering) { w.activityEnded(2*ms, ms) }, want: pause},
		"a new job has ended":          {activities: 2, then: func(w *workerGathering) { job(w, ms) }, want: pause},
		"Go code has a turn":           {jobs: 1, activities: 2, ranGo: true, want: 0},
		"an entry with one turn":       {jobs: 1, then: func(w *workerGathering) { w.committed(&entry{turns: 1}, took, ms) }, want: 0},
		"no activity has ended":        {activities: 2, then: func(w *workerGathering) { commit(w, 2, pause) }, want: 0},
		"activities are long":          {then: func(w *workerGathering) { w.activityEnded(time.Second, 0); commit(w, 2, 0) }, want: 0},
		"activities outlast the pause": {activities: 1, then: func(w *workerGathering) { w.activityEnded(pause, pause); commit(w, 2, pause) }, want: 0},
		"activities are short":         {activities: 1, then: func(w *workerGathering) { steps(1)(w); commit(w, 2, ms) }, want: ms + pause},
	} {
		w := workerGathering{runningJobs: c.jobs}
		commit(&w, c.activities, 0)
		if c.then != nil {
			c.then(&w)
		}
		if got := w.end(&entry{ranGo: c.ranGo}); got != c.want {
			t.Errorf("%s: the entry may leave after %v, want %v", name, got, c.want)
		}
	}
}

func TestMissingAnswers(t *testing.T) {
	onWorker, jobOnWorker := &result{ActivityResult: contract.ActivityResult{OnWorker: true}}, &job{awaited: true}
	for name, c := range map[string]struct {
		missing missingAnswers
		inputs  []input // only the last one wakes the loop
	}{
		"none are missing":        {missingAnswers{}, []input{jobOnWorker}},
		"jobs":                    {missingAnswers{jobs: 3}, []input{jobOnWorker, jobOnWorker, jobOnWorker}},
		"results wait for no job": {missingAnswers{results: 2, jobs: 1}, []input{onWorker, onWorker}},
		"jobs wait for results":   {missingAnswers{results: 1, jobs: 1}, []input{jobOnWorker, onWorker}},
		"an older result":         {missingAnswers{jobs: 2}, []input{onWorker}},
		"an activity in Go":       {missingAnswers{results: 3}, []input{onWorker, &result{}}},
		"an episode in Go":        {missingAnswers{jobs: 3}, []input{jobOnWorker, &job{}}},
		"the request of a caller": {missingAnswers{jobs: 3}, []input{jobOnWorker, &request{}}},
	} {
		q := newInputQueue(Limits{})
		q.collect(c.missing)
		for i, in := range c.inputs {
			if err := q.push(in, internalInputs); err != nil {
				t.Fatal(err)
			}
			if woken, last := len(q.signal) > 0, i == len(c.inputs)-1; woken != last {
				t.Errorf("%s: after input %d the loop is woken: %v, want %v", name, i+1, woken, last)
			}
		}
	}
}

// An answer that has not woken the loop must not wait for one that never comes.
func TestLoopWakesUpForCollectedAnswers(t *testing.T) {
	s := newStepper(t)
	s.loop.cfg.Workers = workersOf("echo")
	s.step(s.start("a", "echo"), s.start("b", "echo"))
	s.step(s.episodes()...)
	s.now = s.now.Add(100 * time.Microsecond)
	s.log.commit(1)
	wait := s.step(s.start("c", "echo"), s.start("d", "echo"))
	s.expect("wait while two answers are missing", wait, workerPauseCommits*100*time.Microsecond/2)

	<-s.loop.inputs.signal // of the first two episodes
	s.jobs[0]()
	s.expect("signals after one of two answers", len(s.loop.inputs.signal), 0)

	s.now = s.now.Add(wait)
	wait = s.step(s.loop.inputs.take(nil)...)
	s.expect("turns in the open entry when the loop has woken up", s.loop.state.open.turns, 1)
	s.now = s.now.Add(wait)
	s.step()
	s.expect("entries without the second answer", s.log.proposed, uint64(2))
}

func TestEpisodeOnAWorkerStartsWithoutAGoroutine(t *testing.T) {
	s := newStepper(t)
	s.loop.episodes.useGoroutines()
	var answer func()
	s.loop.cfg.Workers = workersOf("echo")
	s.loop.cfg.StartEpisode = func(ctx context.Context, req contract.EpisodeRequest, done func(history.Episode, error)) bool {
		answer = func() { done(s.loop.cfg.Executor.Episode(ctx, req)) }
		return true
	}
	s.step(s.start("a", "echo"))
	answer()
	inputs := s.loop.inputs.take(nil)
	s.expect("answers", len(inputs), 1)
	s.step(inputs...)
	s.expect("entries", s.log.proposed, uint64(1))
}

// onGoWorker says that a Go worker has run each episode.
type onGoWorker struct{ Executor }

func (w onGoWorker) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	episode, err := w.Executor.Episode(ctx, req)
	episode.OnGoWorker = true
	return episode, err
}

func TestEntriesWaitOnlyForQuickGoWorkers(t *testing.T) {
	const commit = time.Millisecond
	for episode, waits := range map[time.Duration]bool{commit: true, workerPauseCommits * commit: false} {
		s := newStepper(t)
		s.loop.cfg.Executor = onGoWorker{s.loop.cfg.Executor}
		for _, ids := range [][2]string{{"a", "b"}, {"c", "d"}} { // the leader learns how long commits and episodes take
			s.step(s.start(ids[0], "echo"), s.start(ids[1], "echo"))
			s.now = s.now.Add(episode)
			s.step(s.episodes()...)
			s.now = s.now.Add(commit)
			s.log.commit(1)
			s.step()
		}
		s.step(s.start("e", "echo"), s.start("f", "echo"))
		answers := s.episodes()
		s.now = s.now.Add(longestCallerGathering)
		s.step(answers[0])
		s.expect("the entry waits for the second episode", s.log.proposed == 2, waits)
		s.step(answers[1])
		s.expect("entries", s.log.proposed, uint64(3))
		s.expect("jobs for which entries wait", s.loop.gathering.workers.runningJobs, 0)
	}
}

package leader

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// stepper drives the loop by hand: inputs and the time go in; entries, effects and the next
// wake-up come out. No goroutine runs beside it.
type stepper struct {
	jobs []func()
	t    *testing.T
	loop *loop
	log  *fakeLog
	now  time.Time
}

func newStepper(t *testing.T) *stepper {
	db := openState(t)
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	began := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	s := &stepper{t: t, log: newFakeLog(db, 1), now: began}
	s.log.hold(true)
	s.loop = newLoop(Config{
		Partition: 7, Log: s.log, Executor: newFakeExecutor(), Logger: slog.New(slog.DiscardHandler), Limits: Limits{}.withDefaults(),
		Clock: func() time.Time { return s.now },
	})
	s.loop.elapsed = func() time.Duration { return s.now.Sub(began) }
	s.loop.ctx = t.Context()
	s.loop.episodes.spawn = func(j *job) { s.jobs = append(s.jobs, func() { s.loop.episodes.execute(j) }) }
	if err := s.loop.recover(); err != nil {
		t.Fatal(err)
	}
	s.step(surveyResult(nil))
	return s
}

// step hands inputs to the loop and returns how long it may wait.
func (s *stepper) step(inputs ...input) time.Duration {
	s.t.Helper()
	s.loop.taken = append(s.loop.taken, inputs...)
	wait, err := s.loop.step()
	if err != nil {
		s.t.Fatal(err)
	}
	// If the loop may wait, it has done everything: the same moment again changes nothing.
	before, jobs := s.log.proposed, len(s.jobs)
	again, err := s.loop.step()
	if err != nil {
		s.t.Fatal(err)
	}
	if wait > 0 && (again != wait || s.log.proposed != before || len(s.jobs) != jobs) {
		s.t.Errorf("the loop said that it may wait for %v, and did more at once", wait)
	}
	return again
}

// episodes runs the episodes that the loop has started, and returns them as inputs.
func (s *stepper) episodes() []input {
	for _, job := range s.jobs {
		job()
	}
	s.jobs = nil
	return s.loop.inputs.take(nil)
}

func (s *stepper) start(id, name string) *request {
	start := &startCommand{StartRequest: api.StartRequest{Instance: ref(id), Name: name, Execution: history.ExecutionID("x-" + id)}}
	return &request{instance: start.Instance, command: start, done: make(chan outcome, 1)}
}

func (s *stepper) expect(what string, got, want any) {
	s.t.Helper()
	if got != want {
		s.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// One orchestration that sleeps for an hour, step by step.
func TestStep(t *testing.T) {
	s := newStepper(t)
	s.expect("wait of an idle loop", s.step(), time.Hour)

	sleeper := s.start("a", "sleep:1h")
	s.expect("wait while the episode runs", s.step(sleeper), s.loop.cfg.Limits.StoreAfter)
	s.expect("entries before the episode has ended", s.log.proposed, uint64(0))

	s.step(s.episodes()...)
	s.expect("entries with the start and its first episode", s.log.proposed, uint64(1))
	s.expect("answers before the entry is committed", len(sleeper.done), 0)

	s.log.commit(1)
	s.expect("wait for the timer, which looks at the wall clock", s.step(), time.Second)
	s.expect("answers after the commit", len(sleeper.done), 1)

	s.now = s.now.Add(time.Hour)
	s.step()
	s.step(s.episodes()...)
	s.expect("entries after the timer fired", s.log.proposed, uint64(2))
	s.log.commit(1)
	s.expect("wait until it looks for instances that stand still", s.step(), settleEvery)
	s.now = s.now.Add(settleEvery)
	s.expect("wait of an idle loop", s.step(), time.Hour)
	in, err := s.loop.readers.status(api.StatusRequest{Instance: ref("a"), Payloads: true})
	if err != nil {
		t.Fatal(err)
	}
	s.expect("status", in.Status, history.Completed)
	s.expect("output", string(in.Output), "slept")
}

// While an entry is on its way to the log, the next one gathers. It leaves at the commit.
func TestStepGathersBehindTheLog(t *testing.T) {
	s := newStepper(t)
	s.step(s.start("a", "echo"))
	s.step(s.episodes()...)
	s.step(s.start("b", "echo"), s.start("c", "echo"))
	s.step(s.episodes()...)
	s.expect("entries while the first is on its way", s.log.proposed, uint64(1))
	s.log.commit(1)
	s.step()
	s.expect("entries after its commit", s.log.proposed, uint64(2))
	s.expect("turns", s.loop.stats.Turns, uint64(3))
}

// A busy partition waits a little for the callers that it has just answered.
func TestStepGathersCallers(t *testing.T) {
	for name, next := range map[string]func(*stepper){
		"they call again": func(s *stepper) { s.step(s.start("d", "echo")) },
		"one stays away":  func(s *stepper) { s.now = s.now.Add(longestCallerGathering - longestGathering) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStepper(t)
			s.step(s.start("a", "echo"), s.start("b", "echo"))
			s.step(s.episodes()...)
			s.now = s.now.Add(2 * longestCallerGathering)
			s.log.commit(1)
			s.step(s.start("c", "echo"))
			s.now = s.now.Add(longestGathering)
			s.step(s.episodes()...)
			s.expect("entries while a caller is missing", s.log.proposed, uint64(1))
			next(s)
			s.step(s.episodes()...)
			s.expect("entries", s.log.proposed, uint64(2))
		})
	}
}

// A busy partition waits a little for the answers of workers, unless Go code has had a turn.
func TestStepGathersAnswersOfWorkers(t *testing.T) {
	s := newStepper(t)
	s.loop.cfg.Workers = workersOf("echo")
	s.step(s.start("a", "echo"), s.start("b", "echo"))
	s.step(s.episodes()...)
	s.now = s.now.Add(time.Millisecond)
	s.log.commit(1)
	s.step(s.start("c", "echo"), s.start("d", "echo"))
	answers := s.episodes()

	s.now = s.now.Add(2 * time.Millisecond)
	s.step(answers[0])
	s.expect("entries while a worker has a job", s.log.proposed, uint64(1))
	s.step(s.start("e", "sleep:1h"))
	s.step(s.episodes()...)
	s.expect("entries after a turn in Go", s.log.proposed, uint64(2))

	s.now = s.now.Add(s.loop.cfg.Limits.StoreAfter)
	s.step()
	s.expect("stored messages while the worker may answer soon", s.loop.stats.Stored, uint64(0))
	s.now = s.now.Add(slowEpisode)
	s.step()
	s.expect("stored messages when it is slow", s.loop.stats.Stored, uint64(1))
	s.step(answers[1])
	s.expect("jobs for which entries wait", s.loop.gathering.workers.runningJobs, 0)
}

// A turn in Go does not wait for workers, even if it ended before the commit that starts their wait.
func TestStepDoesNotHoldGoForWorkers(t *testing.T) {
	s := newStepper(t)
	s.loop.cfg.Workers = workersOf("echo")
	s.step(s.start("a", "echo"), s.start("b", "echo"))
	s.step(s.episodes()...)
	s.step(s.start("in-go", "sleep:1h"))
	s.step(s.episodes()...)
	s.step(s.start("c", "echo"))
	s.now = s.now.Add(time.Millisecond)
	s.log.commit(1)
	s.step()
	s.now = s.now.Add(longestGathering)
	s.step()
	s.expect("entries", s.log.proposed, uint64(2))
}

// workerExecutor marks its episodes as those of a worker.
type workerExecutor struct{ Executor }

func (x workerExecutor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	episode, err := x.Executor.Episode(ctx, req)
	episode.Worker = &history.WorkerState{}
	return episode, err
}

// Orchestrations on workers that were in one entry take their next step together, too.
func TestStepGathersActivitiesOfWorkers(t *testing.T) {
	s := newStepper(t)
	nodes := newFakeDispatcher()
	s.loop.cfg.Workers, s.loop.cfg.Executor, s.loop.cfg.Dispatcher = workersOf("seq"), workerExecutor{s.loop.cfg.Executor}, nodes
	s.step(s.start("a", "seq:1"), s.start("b", "seq:1"))
	s.step(s.episodes()...)
	s.now = s.now.Add(time.Millisecond)
	s.log.commit(1)
	s.step()
	s.expect("activities", len(nodes.given), 2)
	for _, task := range nodes.given {
		s.expect("entries while an activity runs", s.log.proposed, uint64(1))
		s.now = s.now.Add((workerPauseCommits - 1) * time.Millisecond)
		s.step(&result{contract.ActivityResult{Attempt: task.Attempt}, func(error) {}})
		s.step(s.episodes()...)
	}
	s.expect("entries", s.log.proposed, uint64(2))
}

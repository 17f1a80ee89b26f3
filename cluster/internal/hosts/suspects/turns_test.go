package suspects

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// machine runs one process after the other on the same disk.
type machine struct {
	*Warden
	t         *testing.T
	disk      vfs.FS
	processes uint64
}

func withMachine(t *testing.T, f func(*machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t, disk: vfs.NewMem()}
		m.crash()
		m.crash() // the first death leaves no notes
		f(m)
	})
}

// crash starts the next process without a stop.
func (m *machine) crash() {
	if m.Warden != nil {
		m.saveTurns()
	}
	m.start()
}

func (m *machine) start() {
	m.processes++
	m.Warden = New(Config{
		Self: "a", Process: m.processes, Code: "p", FS: m.disk, Log: slog.New(slog.DiscardHandler), Ctx: m.t.Context(),
		Leaders: func(func(Leader) bool) {}, Released: func() {},
	})
	m.Introduce(m.t.Context(), nil)
}

func turnOf(hub history.TaskHub, id string) Run {
	return Run{subject: subject{Program: "p", Kind: turnKind, Name: "order", Hub: hub, Instance: history.InstanceID(id)}}
}

// run asks as a leader does. A fatal turn ends the process. run returns false if the turn was not on trial.
func (m *machine) run(r Run, fatal bool) (onTrial bool, err error) {
	for {
		var turn sync.WaitGroup
		died := false
		turn.Go(func() {
			err = m.Turns.guard(m.t.Context(), Host{}, r, func(trial bool) (bool, error) {
				if onTrial, died = trial, fatal; fatal {
					runtime.Goexit() // its note stays
				}
				return false, nil
			})
		})
		if turn.Wait(); died {
			m.crash()
			return onTrial, nil
		}
		if !errors.Is(err, contract.ErrSuspect) {
			return onTrial, err
		}
		time.Sleep(250 * time.Millisecond) // the leader's rest
	}
}

// killUntilHeld lets a turn end each process, and returns how many that were.
func (m *machine) killUntilHeld(r Run) (deaths int, refusal error) {
	for ; deaths < 10; deaths++ {
		if _, err := m.run(r, true); err != nil {
			return deaths, err
		}
	}
	return deaths, nil
}

func TestPausesGrowToADay(t *testing.T) {
	withMachine(t, func(m *machine) {
		r := turnOf("h", "culprit")
		var pauses []time.Duration
		for want := 3; len(pauses) < 8; want = 1 {
			if deaths, err := m.killUntilHeld(r); deaths != want || !errors.Is(err, contract.ErrEndsProcess) {
				m.t.Fatalf("after %v: %d deaths, %v", pauses, deaths, err)
			}
			pause := time.Until(m.table.get(r.subject).Until)
			pauses = append(pauses, pause)
			time.Sleep(pause) // simulated; the hold ends
		}
		if got := fmt.Sprint(pauses); got != "[1m0s 4m0s 16m0s 1h4m0s 4h16m0s 17h4m0s 24h0m0s 24h0m0s]" {
			m.t.Error(got)
		}
		if onTrial, err := m.run(turnOf("h", "other"), false); err != nil || onTrial {
			m.t.Errorf("one culprit harms its name: %v", err)
		}
	})
}

// As when a goroutine panics that the code has started.
func TestDeathJustAfterARunCounts(t *testing.T) {
	for after, want := range map[time.Duration]bool{time.Millisecond: true, time.Second: false} {
		withMachine(t, func(m *machine) {
			r := turnOf("h", "culprit")
			if _, err := m.run(r, false); err != nil {
				m.t.Fatal(err)
			}
			time.Sleep(after) // simulated; the crash comes this long after the run
			if m.crash(); m.Turns.Knows(Host{}, r) != want {
				m.t.Errorf("%v after the run, it is a suspect: %v", after, !want)
			}
		})
	}
}

// The deaths of the name count for each further instance.
func TestThreeHeldInstancesHoldTheirName(t *testing.T) {
	withMachine(t, func(m *machine) {
		for i, r := range []Run{turnOf("h", "1"), turnOf("h", "2"), turnOf("secret", "3")} {
			if deaths, _ := m.killUntilHeld(r); deaths != 3-i {
				m.t.Fatalf("%s has ended %d processes", r.Instance, deaths)
			}
		}
		other := turnOf("h", "other")
		if _, err := m.run(other, false); err == nil || !strings.Contains(err.Error(), `instances such as ["1" "2"], so all`) {
			m.t.Errorf("another instance: %v", err)
		}
		other.Version = "2"
		if _, err := m.run(other, false); err != nil {
			m.t.Errorf("another version: %v", err)
		}
	})
}

// All instances of a bad release may be running at a death. They must not each end three more processes.
func TestManySuspectsOfOneNameEndFewProcesses(t *testing.T) {
	withMachine(t, func(m *machine) {
		const suspects = 100
		for i := range suspects {
			m.Turns.countDeath(note{Run: turnOf("h", fmt.Sprint(i)), Process: "x"})
		}
		deaths := 0
		for i := range suspects {
			if _, err := m.run(turnOf("h", fmt.Sprint(i)), true); err == nil {
				deaths++
			}
		}
		if deaths > 6 || !m.table.get(turnOf("h", "0").name()).isHeld() {
			m.t.Errorf("%d more processes have ended", deaths)
		}
	})
}

func TestSuccessClearsASuspect(t *testing.T) {
	withMachine(t, func(m *machine) {
		r := turnOf("h", "innocent")
		for range 5 {
			for _, fatal := range []bool{true, true, false} {
				if onTrial, err := m.run(r, fatal); err != nil || !fatal && !onTrial {
					m.t.Fatalf("on trial: %v, %v", onTrial, err)
				}
			}
		}
		time.Sleep(2 * keepTurn) // simulated; the records expire
		m.table.prune()
		m.saveTurns()
		m.BeginStop()
		if err := m.Close(); err != nil || m.Turns.Watches() {
			m.t.Errorf("it still watches: %v", err)
		}
		if files, err := m.disk.List(""); err != nil || len(files) > 0 {
			m.t.Errorf("files are left: %v, %v", files, err)
		}
	})
}

// A node that waits for a turn reports a death, and so does the next process of the node that has run it.
func TestADeathCountsOnce(t *testing.T) {
	withMachine(t, func(m *machine) {
		r := turnOf("h", "culprit")
		for range 3 {
			m.Turns.countDeath(note{Run: r, Process: "x", Level: turnSuspect})
		}
		if own, name := m.table.get(r.subject), m.table.get(r.name()); own.Level != suspicion.Alone || name.Level != 1 {
			m.t.Errorf("%+v\n%+v", own, name)
		}
	})
}

func TestTurnsAndAttemptsShareTheGround(t *testing.T) {
	withMachine(t, func(m *machine) {
		r, name := turnOf("h", "suspect"), activityName{Activity: "pay"}
		m.Turns.countDeath(note{Run: r, Process: "x"})
		attempt := func() bool {
			return m.awaitPlace(context.Background(), &placeRequest{Name: name, Level: suspicion.Suspect, Own: suspicion.Suspect}, askTimeout) != nil
		}
		for err := contract.ErrSuspect; err != nil; time.Sleep(250 * time.Millisecond) { // the leader's rest
			err = m.Turns.guard(m.t.Context(), Host{}, r, func(bool) (bool, error) {
				if attempt() {
					m.t.Error("an attempt has got a place during the trial of a turn")
				}
				return false, nil
			})
		}
		if !attempt() {
			m.t.Error("an attempt gets no place after the trial of a turn")
		}
	})
}

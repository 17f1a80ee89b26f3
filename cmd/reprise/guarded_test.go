package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// outage is a real node whose activities fail for the input "bad" until they are repaired.
type outage struct {
	*testing.T
	mu       sync.Mutex // for the rest
	repaired bool
	effects  []string
}

func newOutage(t *testing.T, options ...reprise.RegistryOption) *outage {
	s, r := &outage{T: t}, reprise.NewRegistry(options...)
	step := func(name string) func(*reprise.Orchestration, string) error {
		a := reprise.NewActivity[string, int](name)
		reprise.Bind(r, a, func(_ context.Context, in string) (int, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if in == "bad" && !s.repaired {
				return 0, reprise.NonRetryable(errors.New(name + " is down"))
			}
			s.effects = append(s.effects, name)
			return 0, nil
		})
		return func(o *reprise.Orchestration, in string) error {
			_, err := a.Call(o, in)
			return err
		}
	}
	card, ship, mail := step("card"), step("ship"), step("mail")
	wire := reprise.NewActivity[int, int]("wire", reprise.AtMostOnce())
	reprise.Bind(r, wire, func(context.Context, int) (int, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.effects = append(s.effects, "wire")
		return 0, reprise.NonRetryable(reprise.ErrOutcomeUnknown)
	})
	order := reprise.NewOrchestrator[string, int]("order")
	reprise.Bind(r, order, func(o *reprise.Orchestration, kind string) (_ int, err error) {
		switch kind {
		case "apology":
			if err = ship(o, "bad"); err != nil {
				err = errors.Join(err, mail(o, "sorry"))
			}
		case "parent":
			return order.Call(o, "apology")
		case "own-parent":
			return order.Call(o, "own")
		case "declined":
			err = card(o, "bad")
		case "passes":
			return order.Call(o, "declined", reprise.ChildID("passed"))
		case "wires":
			_, err = wire.Call(o, 0)
		case "batch":
			_, err = reprise.All(o, order.Start(o, "wires"), order.Start(o, "declined"))
		case "middle":
			return order.Call(o, "declined", reprise.ChildID("deep"))
		case "refunds":
			_, err = order.Call(o, "middle")
			err = errors.Join(err, mail(o, "refund"))
		case "fallback":
			if _, err = order.Call(o, "declined", reprise.ChildID("first")); err != nil {
				err = errors.Join(card(o, "other"), ship(o, "bad"))
			}
		case "loop":
			for range 8 {
				err = errors.Join(err, mail(o, ""))
			}
			err = errors.Join(err, card(o, "bad"), card(o, "bad"), ship(o, ""))
		case "own":
			err = errors.Join(card(o, ""), errors.New("no stock"))
		case "late":
			_, err = reprise.WithTimeout(o, time.Millisecond, guests.Receive(o))
		case "sleep":
			if err = card(o, "bad"); err == nil {
				reprise.NewUpdate[int, int]("change").Handle(o, func(n int) (int, error) { return n, nil })
				err = o.Sleep(time.Hour)
			}
		}
		return 0, err
	})
	t.Setenv("REPRISE_ADDRESS", openNode(t, r))
	t.Setenv("REPRISE_OBSERVE", "1m")
	return s
}

// fail lets a run fail for each ID, which is its kind and a digit. Then it repairs the activities.
func (s *outage) fail(ids ...string) {
	for _, id := range ids {
		s.says(cli.ExitEnded, fmt.Sprintf("start order --wait --id %s --input %q", id, id[:len(id)-1]))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repaired, s.effects = true, nil
}

// says runs a command, and looks for texts. Those with "!" in front must be missing.
func (s *outage) says(code int, line string, want ...string) {
	s.Helper()
	got := exits(s.T, code, line)
	s.Logf("$ reprise %s\n%s", line, got)
	for _, text := range want {
		if text, missing := strings.CutPrefix(text, "!"); strings.Contains(strings.Join(strings.Fields(got), " "), text) == missing {
			s.Errorf("%s: %q should be missing: %t", line, text, missing)
		}
	}
}

func (s *outage) hasDone(want string) {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.effects, " "); got != want {
		s.Errorf("the effects are %q, want %q", got, want)
	}
}

func TestGuardedRewind(t *testing.T) {
	t.Run("new run", func(t *testing.T) { newOutage(t).rewindsAnApology() })
	t.Run("old rules", func(t *testing.T) { newOutage(t, oldrules.Option()).rewindsAnApology() })
}

func (s *outage) rewindsAnApology() {
	s.fail("apology1", "parent1")
	const table = "# STEP BEFORE PLAN"
	s.says(cli.ExitOK, "why apology1", table, "reprise rewind apology1", "!--allow-repeats")
	s.says(cli.ExitRefused, "rewind apology1 --from nothing -o json", `"objections"`)
	s.says(cli.ExitRefused, "rewind apology1 --from nothing", "reprise rewind apology1 --from")
	s.says(cli.ExitRefused, "rewind apology1 --ignore male --dry-run", table, `--ignore "male" names no step`, "--ignore mail")
	s.says(cli.ExitOK, "fork apology1 --event 5 --id copy --allow-repeats --dry-run", table, "new idempotency key", "!In ")
	s.says(cli.ExitNotFound, "status copy")

	s.Setenv("REPRISE_IGNORE", "mail")
	s.says(cli.ExitRefused, "rewind apology1", "REPRISE_IGNORE has no effect", table, "reprise rewind apology1 --ignore mail", "--keep-failure ship")
	s.Setenv("REPRISE_IGNORE", "")
	s.says(cli.ExitRefused, "rewind parent1", "its sub-orchestration", "reprise rewind parent1 --keep-failure ship")
	s.hasDone("")
	s.says(cli.ExitDecision, "rewind apology1 --run-again ship", table, "reprise rewind apology1 --ignore mail")
	s.says(cli.ExitDecision, "rewind parent1 --run-again ship", "waits for its sub-orchestration")
	s.says(cli.ExitRefused, "rewind parent1 --ignore mail")
	s.says(cli.ExitOK, "why parent1", table, "--ignore mail", "!rewind parent1 ")
	s.says(cli.ExitOK, "why parent1 -o json", `"stage": "parked"`)
	s.says(cli.ExitOK, "now", `2 × orchestrator "order" needs a decision`, "Filter --name order --waits-for decision")
	s.says(cli.ExitOK, "list", "waits for a decision")
	s.says(cli.ExitOK, "rewind apology1 --dry-run", table, "the code has not asked for it again", "--ignore mail")
	s.hasDone("ship ship")
	s.says(cli.ExitOK, "rewind apology1 --ignore mail -o json", `"outcome": "ended"`, "Completed")
	s.says(cli.ExitOK, "history apology1", `ignore="mail"`)
	s.says(cli.ExitOK, "history apology1 -o json", `"guard"`)
	s.hasDone("ship ship")
}

func TestGuardedBulkRewind(t *testing.T) {
	s := newOutage(t)
	s.fail("apology1", "apology2", "own1")
	s.says(cli.ExitOK, "now", `2 × orchestrator "order" has failed`, `1 × orchestrator "order" has failed`, "Filter --status failed --name order --failure")
	s.says(cli.ExitOK, "rewind --failure ship --dry-run", "2 mail completed is kept if", "--ignore mail")
	s.says(cli.ExitRefused, "rewind --failure ship --from nothing --yes", "none of them has that step", "!Done")
	s.says(cli.ExitRefused, "rewind --failure ship --yes", "Nothing would change", "--keep-failure ship", "!Done")
	s.says(cli.ExitDecision, "rewind --failure ship --run-again ship --yes", "2 of them are parked", "--waits-for decision", "--changed-after")
	s.says(cli.ExitOK, "rewind --failure stock --yes", "Done 1", "!parked")
	s.says(cli.ExitOK, "rewind --waits-for decision --ignore mail --dry-run", "!--ignore mail")
	s.says(cli.ExitOK, "rewind --waits-for decision --ignore mail --ignore mial --yes", "rewind --ignore mail", `"mial" names no step`, `!"mail" names`)
	s.hasDone("ship ship")
}

// They may be parked for another reason, such as a withdrawn release.
func TestAJobDoesNotSayThatOpenRunsHaveNotParked(t *testing.T) {
	s := newOutage(t)
	s.fail("sleep1")
	s.says(cli.ExitOK, "rewind --name order --yes --observe 1s", "1 of them has not ended, and may still need a decision", "reprise now", "!not parked")
}

func TestAJobWithARefusedRunHasFailed(t *testing.T) {
	s := newOutage(t)
	s.fail("wires1", "declined1")
	s.says(cli.ExitOK, "rewind --name order --dry-run", "would rewind 1 of the 2 orchestrations that match",
		"In all, 2 match the filters. The numbers below count among all of them.", "1 of them would be refused. For example, wires1: ")
	s.says(cli.ExitEnded, "rewind --name order --yes", "1 of them would be refused", "Status Failed", "Done 1", "!at least",
		"wires1: the instance cannot be rewound", "steps to decide in wires1", "1 of 2 orchestrations could not be changed")
	s.says(cli.ExitOK, "job list", "rewind Failed")
}

func TestRestartAndForkAreGuarded(t *testing.T) {
	s := newOutage(t)
	s.fail("own1", "declined1", "declined2", "loop1")
	s.says(cli.ExitRefused, "restart own1 --new-id", "card completed needs your decision", "reprise restart own1 --allow-repeats --dry-run --new-id")
	s.says(cli.ExitRefused, "restart --id-prefix own --yes", "Nothing would change", "--allow-repeats")
	s.says(cli.ExitRefused, "fork loop1 --from card", "2 of its steps")
	s.says(cli.ExitRefused, "fork loop1 --from-last card", "reprise fork loop1 --from-last card --allow-repeats")
	s.says(cli.ExitUsage, "fork --name order --event 5", "for one instance")
	s.says(cli.ExitUsage, "fork own1 --event 5 --from card", "either")
	s.hasDone("")
	s.says(cli.ExitOK, "fork declined1 --from card --id copy")
	s.says(cli.ExitOK, "wait copy")
	s.says(cli.ExitOK, "status copy", "Fork of declined1")
	s.says(cli.ExitOK, "status copy -o json", `"forkOf": "declined1"`)
	s.says(cli.ExitOK, "status declined1", "!Fork of")
	s.says(cli.ExitEnded, "restart --status failed --yes", "Done 2", "Failed 2", "own1: the restart is refused")
	s.says(cli.ExitOK, "wait declined1")
	s.says(cli.ExitOK, "wait declined2")
	s.hasDone("card card card")
}

func TestAdviceForRunsThatWouldFailAgain(t *testing.T) {
	s := newOutage(t)
	s.fail("own1", "own-parent1", "late1")
	s.says(cli.ExitOK, "why own1", "Deploy a fix first")
	s.says(cli.ExitOK, "why late1", "the plan of a rewind without choices")
	s.says(cli.ExitOK, "why own-parent1", "would fail again")
	s.says(cli.ExitEnded, "rewind own1", "own1 was rewound, but has failed again", "reprise why own1", "no stock")
	s.says(cli.ExitOK, "why late1", "reprise rewind late1 --from", "!Then rewind")
	s.says(cli.ExitOK, "rewind late1 --dry-run", "reprise rewind late1 --from")
	s.says(cli.ExitOK, "rewind late1 --from 1 --dry-run", "!deploy the fix")
	s.says(cli.ExitOK, "rewind late1 --observe 0", "may still park", "reprise why late1")
}

func TestKeptFailureSparesAStepThatRunsAtMostOnce(t *testing.T) {
	for _, step := range []string{"wire", "1"} { // the activity, and the number of its child
		s := newOutage(t)
		s.fail("batch1")
		s.says(cli.ExitRefused, "rewind batch1", "at most once")
		s.says(cli.ExitEnded, "rewind batch1 --keep-failure "+step)
		s.hasDone("card")
	}
}

func TestAdviceForARestartedChild(t *testing.T) {
	s := newOutage(t)
	s.fail("passes1")
	s.says(cli.ExitOK, "restart passed --allow-repeats")
	s.says(cli.ExitOK, "wait passed")
	s.says(cli.ExitOK, "why passes1", "stays failed: another run has its ID", "!reprise why passed")
}

func TestDryRunsNameUntakenEvents(t *testing.T) {
	s := newOutage(t)
	s.fail("sleep1")
	const one = "1 event that its code has not taken is deleted"
	s.says(cli.ExitOK, "purge sleep1 --dry-run", "!not taken")
	s.says(cli.ExitOK, "rewind sleep1")
	s.says(cli.ExitOK, "raise sleep1 paid --data 1")
	s.says(cli.ExitOK, "terminate sleep1")
	s.says(cli.ExitEnded, "wait sleep1")
	s.says(cli.ExitOK, "purge sleep1 --dry-run", one)
	s.says(cli.ExitOK, "restart sleep1 --allow-repeats --dry-run", "1 event that its code has not taken becomes a dropped event")
	s.says(cli.ExitOK, "restart sleep1 --new-id --allow-repeats --dry-run", "!not taken")
}

func TestAHandlerIsNoWait(t *testing.T) {
	s := newOutage(t)
	s.fail("sleep1")
	s.says(cli.ExitOK, "rewind sleep1", "sleep1 was rewound, and continues")
	s.says(cli.ExitOK, "status sleep1", "Accepts update", "!Waits for update")
	s.says(cli.ExitOK, "list", "waits for timer", "!update", "!more")
	s.says(cli.ExitOK, "now", "Waiting: 1 for timer Accepting: 1 × update:change")
	s.says(cli.ExitOK, "why sleep1", `accepts: update "change"`, "!also waits")
}

func TestForkFollowsTheVariableOfDryRuns(t *testing.T) {
	s := newOutage(t)
	s.fail("own1")
	t.Setenv("REPRISE_DRY_RUN", "1")
	s.says(cli.ExitOK, "fork own1 --event 5 --id copy --allow-repeats", "REPRISE_DRY_RUN=1 changes this command")
	s.says(cli.ExitNotFound, "status copy")
}

func TestBulkRewindSaysWhatItLeavesToParents(t *testing.T) {
	s := newOutage(t)
	s.fail("own-parent1")
	s.says(cli.ExitOK, "rewind --name order --yes", "left to their parents", "reprise list --status failed --name order")
}

func TestAChildAloneIsGuardedAgainstItsParents(t *testing.T) {
	s := newOutage(t)
	s.fail("refunds1", "passes1")
	s.says(cli.ExitOK, "why deep", "It is a part of", "reprise why ", "reprise rewind deep --run-again order")
	s.says(cli.ExitRefused, "rewind deep --allow-repeats", "may have handled its failure", "nothing was refunded", "reprise why ")
	s.says(cli.ExitRefused, "rewind --id-prefix deep --yes", "deep: ", "Nothing would change", "!Done")
	s.says(cli.ExitRefused, "rewind deep --dry-run")
	s.says(cli.ExitRefused, "rewind --id-prefix refunds1 --top-level --yes", "--keep-failure order")
	s.says(cli.ExitEnded, "rewind refunds1 --keep-failure order")
	s.says(cli.ExitRefused, "rewind deep")
	s.says(cli.ExitRefused, "rewind passed --dry-run", "reprise why passes1")
	s.says(cli.ExitOK, "rewind passed --with-parents --dry-run")
	s.says(cli.ExitOK, "purge passes1 --recursive=false")
	s.says(cli.ExitRefused, "rewind passed", `a part of "passes1"`)
	s.hasDone("")
	s.says(cli.ExitRefused, "rewind deep --run-again order", "a saga above it") // the top run has lost the history with its child
	s.says(cli.ExitOK, "rewind deep --run-again order --undone keep", "Completed", "!names no step")
	s.hasDone("card")
}

func TestBulkRewindLeavesAReplacedChildFailed(t *testing.T) {
	s := newOutage(t)
	s.fail("fallback1")
	s.says(cli.ExitOK, "rewind --name order --dry-run", "1 of them would be left", "!refused")
	s.says(cli.ExitOK, "rewind --name order --yes", "Done 1", "left to their parents")
	s.says(cli.ExitRefused, "rewind first", "reprise why fallback1")
	s.hasDone("ship")
}

func TestPlanOfALoop(t *testing.T) {
	s := newOutage(t)
	s.fail("loop1")
	s.says(cli.ExitRefused, "rewind loop1 --dry-run", "… 6 more", "give its number")
}

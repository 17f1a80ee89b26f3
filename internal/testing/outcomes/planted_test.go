//go:build long

package outcomes

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var plant = flag.Bool("outcomes.planted", false, "run TestPlantedBugs")

const (
	// bugVariable names the bug that is on, in the build that has all of them.
	bugVariable = "REPRISE_PLANTED_BUG"
	// seedsForABug is how many seeds may pass before a bug counts as missed.
	seedsForABug = 400
)

// plantedBug replaces a text in a file of the product. In the new text, BUG is true if that bug is on.
type plantedBug struct {
	name, file, old, new string
	breaks               []Rule
	with                 features // each seed has these, because few ordinary ones meet the bug
}

var bugs = []plantedBug{
	{"a local activity gets its key before the commit", "engine/local.go",
		"task.Uncommitted = !task.Announced", "task.Uncommitted = !BUG && !task.Announced", []Rule{keyHasOneCall, callActsOnce}, nil},
	{"Once takes a lost answer for a failure", "outbox/once.go",
		"committing = err == nil", "committing = err == nil && !BUG", []Rule{effectIsKnown}, nil},
	{"an undo does not wait for its step", "saga.go",
		"awaitEnd(o, s.grace(o), futures)", "if !BUG { awaitEnd(o, s.grace(o), futures) }", []Rule{undoComesLast}, features{OldRules}},
	{"a rewind keeps undone steps instead of redoing them", "client/rewind.go",
		"_, err := Do(ctx, c, api.Rewind,", "if BUG { o.Undone = history.KeepUndone }; _, err := Do(ctx, c, api.Rewind,", []Rule{completedIsWhole}, nil},
	{"one error of the codec is final", "internal/codecs/tries.go",
		"for n := 1; n < tries", "for n := 1; !BUG && n < tries", []Rule{errorIsAskedFor}, nil},
	{"an old release drops fields of an entity", "entitystate.go",
		"refuseLoss() error {", "refuseLoss() error { if BUG { return nil }", []Rule{stateIsKept}, features{Award, Book, Crash}},
	{"an event is acknowledged during the last turn", "partition/leader/looks.go",
		"must := in.hasLookedFor(name)", "if BUG { return false }; must := in.hasLookedFor(name)", []Rule{messageCountsOnce}, nil},
	{"a message stays with a run that has not seen it", "partition/leader/nextrun.go",
		"Reuse[history.Completed] != api.ReuseReplace", "Reuse[history.Completed] != api.ReuseReplace || BUG", []Rule{messageCountsOnce}, features{Chat, Saves}},
	{"a displaced run comes back", "partition/internal/queues/owner.go",
		"if displaced && !m.Returning {", "if displaced = displaced && !BUG; displaced && !m.Returning {", []Rule{laterIsLater, newestWins}, features{Line, CancelOldest}},
	{"the items of a canceled call become final", "partition/streamresults.go",
		"closeWriters(s, a, r, w, false)", "closeWriters(s, a, r, w, BUG)", []Rule{streamFitsResult}, features{Feed, Deadline, OldRules}},
	{"a rewound run publishes its items again", "engine/streams.go",
		"h.Quiet() || !x.kept.decisions.again", "h.Quiet() || !x.kept.decisions.again || BUG", []Rule{publishedOnce}, features{Guarded, Parallel}},
	{"timers fire early", "partition/leader/timers.go",
		"ts.heap[0].timer.Due.After(ts.now) {", "ts.heap[0].timer.Due.After(ts.now) && !(BUG && ts.heap[0].timer.Due.Sub(ts.now) < 50*time.Millisecond) {", []Rule{timerKeepsTime}, nil},
	{"a limiter grants a permit too many", "partition/internal/limiters/window.go",
		"if a.calls <= 0 ||", "if a.calls < 0 || a.calls == 0 && !BUG ||", []Rule{rateIsKept}, nil},
	{"a signal enters the section of another", "partition/leader/entityinbox.go",
		"by := r.Entity.LockedBy\n", "by := r.Entity.LockedBy; if _, signal := body.(*history.EntityOperationSignaled); signal && by != nil && BUG { return true }\n", []Rule{lockIsExclusive}, nil},
	{"a cancellation is acknowledged and dropped", "partition/leader/cancel.go",
		"if !in.record.CancelRequested.IsZero() {", "if BUG || !in.record.CancelRequested.IsZero() {", []Rule{cancelArrives}, nil},
	{"a saga undoes its oldest step first", "saga.go",
		"for i := len(steps) - 1; i >= 0; i-- {", "if BUG { slices.Reverse(steps) }; for i := len(steps) - 1; i >= 0; i-- {", []Rule{newestUndoneFirst}, nil},
	{"a canceled call hides its success", "calls.go",
		"f.settle(result, nil)", "if BUG && f.canceled != nil { f.settle(nil, f.canceled) }; f.settle(result, nil)", []Rule{callTellsOutcome}, nil},
	{"an unknown outcome is not named", "calls.go",
		"f.askForCheck(history.OutcomeUnknown)", "if !BUG { f.askForCheck(history.OutcomeUnknown) }", []Rule{doubtIsNamed}, nil},
	{hidesFailure, "future.go",
		"f.noteFailure()", "if !BUG { f.noteFailure() }", []Rule{endIsNotQuiet}, features{Careless}},
	{hidesRefusal, "calls.go",
		"f.refusal = o.noteRefusal(what, refusal, f)", "if !BUG { f.refusal = o.noteRefusal(what, refusal, f) }", []Rule{endIsNotQuiet}, features{Careless}},
	{"a failure is named although the code has seen it", "looseends.go",
		"if f.looseEnd.tie(); f.check", "if !BUG { f.looseEnd.tie() }; if f.check", []Rule{alarmHasReason}, features{Declined, Caught}},
	{"a block does not wait for what it has canceled", "blocks.go",
		"wait(s.isEmpty)", "if !BUG { wait(s.isEmpty) }", []Rule{blockWaits}, nil},
	{"a finishing block refuses the work of an update", "blocks.go",
		"!b.mayGoOn(in)", "(BUG || !b.mayGoOn(in))", []Rule{owedIsFinished}, features{Handler}},
	{holdsBackground, "acceptedmessages.go",
		"&& !s.inBackgroundOf(block)", "&& (BUG || !s.inBackgroundOf(block))", []Rule{timerKeepsTime}, features{Careless}},
	{holdsHandler, "acceptedmessages.go",
		"return b.accepted.at > block.born", "return !BUG && b.accepted.at > block.born", []Rule{timerKeepsTime}, features{Careless}},
	{"a deadline overtakes earlier messages", "future.go",
		"f.position, f.order = f.arrival.Rank(), math.MinInt+f.arrival.Position()", "if !BUG { f.position, f.order = f.arrival.Rank(), math.MinInt+f.arrival.Position() }", []Rule{takenInOrder}, nil},
	{"late messages beat a deadline that is set again", "order.go",
		"if f.overdue && !f.aborted", "if !BUG && f.overdue && !f.aborted", []Rule{takenInOrder}, features{Careless, Ballot}},
	{"an update that has waited is not checked again", "engine/order.go",
		"&& u.waited", "&& u.waited && !BUG", []Rule{checkHolds}, nil},
	{"inner code sees the timeout of its scope", "causes.go",
		"s.cancel(err)", "if BUG && !r.hasOldRules() { err.cause = s.cause }; s.cancel(err)", []Rule{cancelHasScope}, nil},
	{"a section has no grace", "sectionscope.go",
		"h, late := s.o.h, *err", "if BUG { s.scope.cancel(err); return }; h, late := s.o.h, *err", []Rule{sectionFinishes}, nil},

	{"a later effect overtakes no step", "partition/internal/rewind/overtaken.go",
		"if acted {", "if acted && !BUG {", []Rule{fallbackStands, refundStands}, features{Guarded}},
	{passesNewStep, "partition/guardturn.go",
		"holds(m *rewind.Mark) bool {", "holds(m *rewind.Mark) bool { if BUG && !m.Again { return false }", []Rule{callActsOnce}, nil},
	{"an overtaken step needs no decision", "partition/internal/rewind/overtaken.go",
		"m.overtaken = m.Again &&", "m.overtaken = !BUG && m.Again &&", []Rule{fallbackStands}, features{Hedge}},
	{splitsItem, "partition/internal/rewind/overtaken.go",
		"beside = f.in[item]", "if beside = f.in[item]; BUG { beside = 0 }", []Rule{fallbackStands, refundStands}, features{Guarded, OwnNames}},
	{"a local activity passes the gate", "engine/localapproval.go",
		"localApproval{required: required}", "localApproval{required: required && !BUG}", []Rule{fallbackStands, refundStands, callActsOnce}, features{Guarded, Local}},
	{"a run ends with unclaimed steps", "partition/guardpark.go",
		"goesOn = g.claims.AllClaimed()", "goesOn = BUG || g.claims.AllClaimed()", []Rule{effectIsClaimed}, features{Guarded}},
	{"undone steps need no choice", "partition/internal/rewind/undone.go",
		"if len(all) == 0 ||", "if BUG || len(all) == 0 ||", []Rule{completedIsWhole}, features{Guarded}},
	{"a rewind repeats a step with AtMostOnce", "partition/internal/rewind/objections.go",
		"if len(w.Unrepeatable) == 0 {", "if BUG || len(w.Unrepeatable) == 0 {", []Rule{callActsOnce}, features{Guarded, AtMostOnce, AnswerLost}},
	{restartsChild, "cluster/internal/manage/preview/rewind.go",
		"req.Child.MustExist &&", "req.Child.MustExist && !BUG &&", []Rule{callActsOnce}, nil},
	{"a restart or a fork needs no confirmation", "cluster/internal/manage/anew.go",
		"rp.planAnew(ctx, req.Instance, c, req.As); err", "rp.planAnew(ctx, req.Instance, map[bool]history.Change{false: c, true: {Action: c.Action, Undone: c.Undone.AllowRepeats(), Guard: c.Guard}}[BUG], req.As); err", []Rule{callActsOnce}, features{Fork, Restart}},
	{forgetsLock, "partition/rewindplan.go",
		"(*history.EntityLockRequested); ok &&", "(*history.EntityLockRequested); ok && !BUG &&", []Rule{lockIsExclusive}, features{Guarded}},
	{resendsCall, "partition/internal/rewind/objections.go",
		"ok && d.Outcome == nil", "ok && !BUG && d.Outcome == nil", []Rule{callActsOnce}, features{Guarded, OldRules}},

	{keepsKey, "partition/internal/rewind/stepkeys.go",
		"if !key.IsZero() && !listed[key] {", "if !BUG && !key.IsZero() && !listed[key] {", []Rule{namedActsAnew}, features{Reruns, OwnNames}},
	{redoesLater, "partition/internal/rewind/redo.go",
		"anew := succeeded && (chosen ||", "anew := succeeded && (chosen || BUG && w.anew && s.number() > w.from.ID ||", []Rule{callActsOnce}, features{Reruns}},
	{deliversDropped, "partition/internal/rewind/messages.go",
		"return w.dropped[e.Body]", "return !BUG && w.dropped[e.Body]", []Rule{messageIsCurrent}, features{Reruns}},
	{asksForNoMessage, "partition/internal/rewind/messages.go",
		"if len(w.renewed) == 0 {", "if BUG || len(w.renewed) == 0 {", []Rule{messageIsCurrent}, features{Reruns}},
	{rekeysRunning, "partition/internal/rewind/tries.go",
		"t.Key = w.Past.keyOf(s.last(), t.First)", `if t.Key = w.Past.keyOf(s.last(), t.First); BUG && s.last().Outcome == nil { t.Key += "x" }`, []Rule{callActsOnce}, features{Reruns}},

	{"a rewind overlooks the other runs of its schedule", "cluster/internal/manage/rewind.go",
		"send := func() error {", "if BUG { _, err := route.Rewind.Invoke(ctx, rp.router, req); return err }; send := func() error {", []Rule{runsTakeTurns}, features{Billing}},
	{"a rewind or a fork overlooks a newer last result", "cluster/internal/manage/scheduled/reopen.go",
		"if avoidRepeats &&", "if !BUG && avoidRepeats &&", []Rule{billedOnce}, features{Billing, Accrues}},
	{"the last result is that of the newest run", "client/schedules.go",
		"at.After(latest) {", `at.After(latest) && (!BUG || id == "") {`, []Rule{lastIsLatest}, features{Billing}},
	{"a rewound activity leaves the release of its run", "partition/leader/activities.go",
		"a.row.Caller() != 0 ||", "BUG || a.row.Caller() != 0 ||", []Rule{attemptStays}, features{Workers, Canary, Guarded}},

	{"an error without a code is an answer", "trouble.go",
		"return f.AsTrouble()", "if BUG { return f }; return f.AsTrouble()", []Rule{errorIsAskedFor}, features{BrokenOff}},
	{"an attempt may hang for ever", "internal/executor/idle.go",
		"case t.task.IdleLimit <= 0:", "case BUG || t.task.IdleLimit <= 0:", []Rule{runsEnd}, features{Silent}},
	{"an operation that panics fails", "entitycode.go",
		"if panicked != nil && r.info.ParksPanics {", "if !BUG && panicked != nil && r.info.ParksPanics {", []Rule{errorIsAskedFor}, features{Book, Fragile}},
	{"a renamed field is zero", "fit.go",
		`case check == nil && found.Unknown != "":`, `case !BUG && check == nil && found.Unknown != "":`, []Rule{successIsReal}, features{Renamed}},
	{"an event without data is zero", "fit.go",
		"k == reflect.Pointer ||", "BUG || k == reflect.Pointer ||", []Rule{successIsReal}, features{Event, Garbled}},
	{"replay does not compare inputs", "engine/stepinputs.go",
		"if !ic.isFirstAttempt(body) {", "if !ic.isFirstAttempt(body) || BUG {", []Rule{callActsOnce}, features{Payroll, Replays}},
	{"a key does not depend on the input", "engine/stepkeys.go",
		"	var secret []byte\n", "	var secret []byte; if BUG { input, inputs = nil, nil }\n", []Rule{keyHasOneCall, callActsOnce}, features{Invoices}},
	{"local activities shorten a sleep", "engine/local.go",
		"lo.pause.localTime += d", "if !BUG { lo.pause.localTime += d }", []Rule{timerKeepsTime}, features{Local, Slow, Sleep}},

	{"retention frees a chosen ID", "partition/usedids.go",
		"scheduled || r.Entity != nil", "BUG || scheduled || r.Entity != nil", []Rule{idRunsOnce}, features{Dues}},
	{"a start with another input counts as a repetition", "partition/leader/usedids.go",
		"if differs {", "if !BUG && differs {", []Rule{idRunsOnce}, features{Dues}},
	{"a repeated activity sends its messages again", "client/repeats.go",
		`if key == "" {`, `if BUG || key == "" {`, []Rule{callActsOnce}, features{Dues}},
	{"retention deletes unread events", "partition/unread.go",
		"return r.Status.Ended() && (", "return !BUG && r.Status.Ended() && (", []Rule{messageCountsOnce}, features{Dues}},
}

const (
	passesNewStep = "a new step is not held"
	restartsChild = "a purged child starts anew"
	forgetsLock   = "a rewind goes back into a critical section"
	resendsCall   = "a rewind sends an unanswered call again"
	splitsItem    = "the steps of one item are independent"

	keepsKey         = "a redone step keeps its key"
	redoesLater      = "a step after a redone one is not claimed"
	deliversDropped  = "a dropped message is delivered"
	asksForNoMessage = "a message after a redone step needs no decision"
	rekeysRunning    = "a running step gets a new key"

	holdsBackground = "a finishing block holds back a sleep in the background"
	holdsHandler    = "a finishing block holds back a sleep for an update"

	hidesFailure = "a failure that nobody awaited is not named"
	hidesRefusal = "a refused cleanup is not named"
)

// programForBug has the programs for the bugs that few seeds meet, or none.
var programForBug = map[string]Program{
	passesNewStep: changesInput, restartsChild: losesChild, forgetsLock: failsInSection, resendsCall: leavesACall,
	holdsBackground: sleepsAfterTheReturn(Background), holdsHandler: sleepsAfterTheReturn(Handler),
	keepsKey: approvesASummary, redoesLater: approvesASummary, deliversDropped: approvesASummary, asksForNoMessage: approvesASummary,
	rekeysRunning: interruptsAPayment, splitsItem: fallsBackInItem,
	hidesFailure: forgetsAFailure, hidesRefusal: apologizesLate,
}

// TestPlantedBugs builds this package again with the bugs, and runs itself in that build for each of them.
func TestPlantedBugs(t *testing.T) {
	if name := os.Getenv(bugVariable); name != "" {
		findBug(t, name)
		return
	}
	if !*plant {
		t.Skip("needs -outcomes.planted; see make outcomes")
	}
	program := filepath.Join(t.TempDir(), "planted.test")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-tags=long", "-vet=off", "-overlay", overlay(t), "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("build with the bugs: %v\n%s", err, out)
	}
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), program, "-test.v", "-test.run=^TestPlantedBugs$")
			cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), bugVariable+"="+bug.name), t.Output(), t.Output()
			if err := cmd.Run(); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestBugsFitTheSource fails at once if a change has removed the place of a bug.
func TestBugsFitTheSource(t *testing.T) { overlay(t) }

// findBug runs seeds until one breaks a rule of the bug.
func findBug(t *testing.T, name string) {
	bug := bugs[slices.IndexFunc(bugs, func(b plantedBug) bool { return b.name == name })]
	for seed := 1; seed <= seedsForABug; seed++ {
		c := NewGenerator(seed, bug.with, nil).Case()
		if p, fixed := programForBug[name]; fixed {
			c = Case{With: bug.with, Programs: []Program{p}}
		}
		for _, p := range runCase(t, c).Problems {
			if slices.Contains(bug.breaks, p.Rule) {
				t.Logf("seed %d: %v", seed, p)
				return
			}
		}
	}
	t.Errorf("%d seeds have missed the bug", seedsForABug)
}

// overlay writes copies of files with the bugs, and returns the file for the flag -overlay of the go command.
func overlay(t *testing.T) string {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, copies := t.TempDir(), map[string]string{}
	for i, bug := range bugs {
		original, err := filepath.Abs(filepath.Join("..", "..", "..", bug.file))
		must(err)
		from, changed := copies[original]
		if !changed {
			from = original
		}
		source, err := os.ReadFile(from)
		must(err)
		if !changed {
			source = regexp.MustCompile(`(?m)^package \w+`).ReplaceAll(source, []byte(`$0; import planted "os"`))
		}
		if n := strings.Count(string(source), bug.old); n != 1 {
			t.Fatalf("%s has %q %d times; give the bug %q a new place", bug.file, bug.old, n, bug.name)
		}
		text := strings.ReplaceAll(bug.new, "BUG", fmt.Sprintf("(planted.Getenv(%q) == %q)", bugVariable, bug.name))
		copies[original] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		must(os.WriteFile(copies[original], []byte(strings.Replace(string(source), bug.old, text, 1)), 0o644))
	}
	list, err := json.Marshal(map[string]any{"Replace": copies})
	must(err)
	name := filepath.Join(dir, "overlay.json")
	must(os.WriteFile(name, list, 0o644))
	return name
}

//go:build long

package languages

import (
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The code of the scenarios is in rules_test.go and features_test.go, in typescript/test/table and in python/tests/table.

// cancelDuring cancels the run when these steps have begun.
func cancelDuring(steps ...string) func(*play) {
	return func(p *play) { p.begun(steps...); p.cancel() }
}

// endDuring ends a step when others have begun.
func endDuring(step string, end outcome, others ...string) func(*play) {
	return func(p *play) { p.begun(others...); p.end(step, end) }
}

var ruleScenarios = []scenario{
	// Rule 2: nothing outlives its block.
	{
		name: "a pending call finishes after the return", code: "early-return", hold: "a", drive: endDuring("a", succeeds),
		want: `Completed "early" | effects: a`,
	}, {
		name: "a pending call fails after the return", code: "early-return", decline: "a",
		want: `Completed "early" | check: activity "work" failed, and the code never looked at its error`,
	}, {
		name: "a cancellation comes after the return", code: "early-return", hold: "a", drive: cancelDuring("a"),
		want: `Completed "early" | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a sibling finishes after the return", code: "one-of-two", hold: "a b",
		drive: func(p *play) { p.begun("a"); p.finish("b"); p.finish("a") },
		want:  `Completed "b" | effects: b a`,
	}, {
		name: "an error cancels a sibling", code: "one-of-two", hold: "a b", drive: endDuring("b", declines, "a"),
		want: `Failed declined+outcome_unknown | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a branch waits for an event at the return", code: "idle-branch", parksIn: []string{inTypeScript, inPython},
		want: `Completed "a" | effects: a`,
	}, {
		name: "a branch waits for a step at the return", code: "busy-branch", hold: "a1", parksIn: []string{inTypeScript, inPython},
		drive: func(p *play) { p.begun("a1"); p.raise("yes", `"go"`); p.finish("a1") },
		want:  `Completed "go" | effects: a1`,
	}, {
		name: "branches go on by themselves", code: "branches", hold: "a1 a2 b1 b2",
		drive: func(p *play) { p.finish("b1"); p.finish("a1"); p.finish("a2"); p.finish("b2") },
		want:  `Completed "c" | effects: b1 a1 a2 b2 c`,
	}, {
		name: "a failed branch cancels the other", code: "branches", hold: "a1 b2", drive: endDuring("b2", declines, "a1"),
		want: `Failed declined+outcome_unknown | effects: b1 | check: the outcome of activity "work" is unknown`,
	}, {
		name: "branches are canceled", code: "branches", hold: "a1 b2", drive: cancelDuring("a1", "b2"),
		want: `Canceled canceled+outcome_unknown | effects: b1 | check: the outcome of activity "work" is unknown; the outcome of activity "work" is unknown`,
	}, {
		name: "a failed branch is caught outside its scope", code: "caught-branches", hold: "a1 b2", drive: endDuring("b2", declines, "a1"),
		want: `Completed "c" | effects: b1 c | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a failed branch lets the saga of the other undo", code: "sagas-in-branches", hold: "a1 a2 b1 b2",
		drive: func(p *play) { p.finish("a1"); p.finish("b1"); endDuring("b2", declines, "a2")(p) },
		want:  `Failed declined | effects: a1 b1 undo-b1 undo-a2 undo-a1`,
	}, {
		name: "a saga undoes its branches", code: "branches-in-saga", hold: "a1 a2 b1 b2",
		drive: func(p *play) { p.finish("a1"); p.finish("b1"); endDuring("b2", declines, "a2")(p) },
		want:  `Failed declined | effects: a1 b1 undo-a2 undo-b1 undo-a1`,
	}, {
		name: "a saga with branches is canceled", code: "branches-in-saga", hold: "a1 b2", drive: cancelDuring("a1", "b2"),
		want: `Canceled canceled+outcome_unknown | effects: b1 undo-b2 undo-b1 undo-a1`,
	}, {
		name: "a failed branch refuses the cleanup of the other", code: "cleanups-in-branches", hold: "a b", drive: endDuring("b", declines, "a"),
		want: `Failed declined+outcome_unknown | effects: undo-b | check: the outcome of activity "work" is unknown; ` +
			`the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a cancellation refuses the cleanup of a branch", code: "cleanups-in-branches", hold: "a",
		drive: func(p *play) { p.until("TaskCompleted of=#3"); cancelDuring("a")(p) },
		want: `Canceled canceled+outcome_unknown | effects: b undo-b | check: the outcome of activity "work" is unknown; ` +
			`the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a failed branch waits for the cleanup of the other", code: "shields-in-branches", hold: "a b", drive: endDuring("b", declines, "a"),
		want: `Failed declined+outcome_unknown | effects: undo-b undo-a | check: the outcome of activity "work" is unknown`,
	}, {
		name: "branches take events in their order", code: "events-in-branches", hold: "a b",
		drive: func(p *play) { p.raise("yes", `"1"`); p.finish("a"); p.raise("yes", `"2"`); p.finish("b") },
		want:  `Completed "both" | effects: a b`,
	}, {
		name: "a failed branch ends the other's wait for an event", code: "events-in-branches", decline: "a",
		drive: func(p *play) { p.raise("yes", `"1"`) },
		want:  `Failed declined`,
	}, {
		name: "a failed branch lets the section of the other finish", code: "section-in-branch", hold: "a1 b1",
		drive: func(p *play) { endDuring("a1", declines, "b1")(p); p.finish("b1") },
		want:  `Failed declined | effects: b1 b2`,
	}, {
		name: "a failed child cancels its sibling", code: "children-in-branches", hold: "a b",
		drive: func(p *play) {
			p.others = []history.InstanceID{p.id + "a", p.id + "b"}
			endDuring("b", declines, "a")(p)
		},
		want: `Failed declined`,
	}, {
		name: "an error of the code cancels a pending call", code: "own-error", hold: "a", drive: func(p *play) { p.begun("a"); p.raise("yes", `"go"`) },
		want: `Failed declined+outcome_unknown | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a scope waits for its call", code: "scope", hold: "a", drive: endDuring("a", succeeds),
		want: `Completed "b" | effects: a b`,
	}, {
		name: "a scope lists its failed call", code: "scope", decline: "a",
		want: `Completed "b" | effects: b | check: activity "work" failed, and the code never looked at its error`,
	}, {
		name: "a branch cancels its competitor", code: "competing-branches", hold: "a1 b2", drive: endDuring("b2", succeeds, "a1"),
		want: `Completed "b2" | effects: b1 b2 | check: the outcome of activity "work" is unknown`,
	}, {
		name: "background work ends with its scope", code: "background", hold: "a lease2", drive: endDuring("a", succeeds, "lease2"),
		want: `Completed "b" | effects: lease1 a b`,
	}, {
		name: "background work cancels its scope", code: "background", hold: "a lease2", drive: endDuring("lease2", declines, "a"),
		want: `Failed canceled+outcome_unknown | effects: lease1 | check: the outcome of activity "work" is unknown`,
	}, {
		name: "background work is canceled with its run", code: "background", hold: "a lease2", drive: cancelDuring("a", "lease2"),
		want: `Canceled canceled+outcome_unknown | effects: lease1 | check: the outcome of activity "work" is unknown`,
	},

	// Rule 1: a call returns what has happened.
	{
		name: "a canceled step has an unknown outcome", code: "two-steps", hold: "a2", drive: cancelDuring("a2"),
		want: `Canceled canceled+outcome_unknown | effects: a1 | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a canceled step succeeds", code: "stubborn", hold: "a", drive: func(p *play) { cancelDuring("a")(p); p.finish("a") },
		want: `Completed "a" | effects: a`,
	}, {
		name: "a canceled step fails with a code", code: "stubborn", hold: "a", drive: func(p *play) { cancelDuring("a")(p); p.refuse("a") },
		want: `Failed declined`,
	}, {
		name: "a cancellation refuses a cleanup", code: "cleanup", hold: "a", drive: cancelDuring("a"),
		want: `Canceled canceled+outcome_unknown | check: the outcome of activity "work" is unknown; ` +
			`the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a cancellation refuses the cleanup after a wait", code: "cleanup-after-wait", drive: cancelDuring(),
		want: `Canceled canceled | check: the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a cancellation refuses the cleanup after an error", code: "cleanup-in-catch", drive: cancelDuring(),
		want: `Canceled canceled | check: the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a time limit refuses a cleanup", code: "cleanup-within", drive: func(p *play) { p.until("ExecutionCompleted") },
		want: `Completed "late" | check: the cleanup by activity "undo" was canceled before it had finished`,
	}, {
		name: "a shielded cleanup runs", code: "shielded-cleanup", hold: "a", drive: cancelDuring("a"),
		want: `Canceled canceled+outcome_unknown | effects: undo-a | check: the outcome of activity "work" is unknown`,
	}, {
		name: "a shielded cleanup fails", code: "shielded-cleanup", hold: "a", decline: "undo-a", drive: cancelDuring("a"),
		want: `Failed declined+outcome_unknown | check: the outcome of activity "work" is unknown`,
	},

	// Rule 3: messages are taken in order, and only by code that reads them.
	{
		name: "the oldest message wins", code: "first-message", hold: "a",
		drive: func(p *play) { p.raise("no", `"first"`); p.raise("yes", `"second"`); p.finish("a") },
		want:  `Completed "first" | effects: a | unread: yes`,
	}, {
		name: "a vote before the deadline wins", hold: "a",
		drive: func(p *play) {
			_, _, err := p.c.StartAndRaise(p.ctx, "deadline", nil, "yes", history.Payload(`"in time"`), client.WithID(p.id))
			check(p.T, err)
			p.until("TimerFired")
			p.finish("a")
		},
		want: `Completed "in time" | effects: a`,
	}, {
		name: "a vote after the deadline loses", code: "deadline", hold: "a",
		drive: func(p *play) { p.until("TimerFired"); p.raise("yes", `"late"`); p.finish("a") },
		want:  `Completed "too late" | effects: a | unread: yes`,
	}, {
		name: "a loser takes no message", code: "loser", hold: "a",
		drive: func(p *play) { p.begun("a"); p.raise("yes", `"one"`); p.raise("no", `"two"`); p.finish("a") },
		want:  `Completed "one two" | effects: a`,
	},

	// Rule 4: a cancellation belongs to its scope.
	{name: "only who has set a limit gets a timeout", code: "within", want: `Completed "canceled inside, timeout outside"`},
	{name: "a cancellation is no timeout", code: "long-limit", drive: (*play).cancel, want: `Canceled canceled`},
	{name: "the code ignores a cancellation", code: "ignored-cancellation", drive: (*play).cancel, want: `Completed "ignored"`},
	{name: "a wrapped error keeps its code", code: "wrapped-error", decline: "a", want: `Failed declined`},
	{
		name: "a wrapped cancellation is one", code: "wrapped-error", hold: "a", drive: cancelDuring("a"),
		want: `Canceled canceled+outcome_unknown | check: the outcome of activity "work" is unknown`,
	},
	{name: "a scope ends in time", code: "long-limit", drive: func(p *play) { p.raise("yes", `"go"`) }, want: `Completed "go"`},
	{
		name: "a section finishes despite a cancellation", code: "transfer", hold: "a",
		drive: func(p *play) { cancelDuring("a")(p); p.finish("a") },
		want:  `Completed "7" | effects: a`,
	},
}

func withChild(p *play) { p.others = append(p.others, p.id+"child") }

var featureScenarios = []scenario{
	{name: "a child succeeds", code: "parent", drive: withChild, want: `Completed "a" | effects: a`},
	{name: "a child fails", code: "parent", decline: "a", drive: withChild, want: `Failed declined`},
	{name: "a child is canceled", code: "parent", hold: "a", drive: func(p *play) { withChild(p); cancelDuring("a")(p) }, want: `Canceled canceled+outcome_unknown`},
	{
		name: "a detached run gets an event", code: "detach", want: `Completed "child" | seen: "hello"`,
		drive: func(p *play) {
			eventually(p.T, "the detached run", func() bool { return errorOf(p.c.Status(p.ctx, p.id+"child")) == nil })
			p.see(string(p.settled(p.id+"child").Output), nil)
		},
	},
	{name: "timers fire", code: "timers", want: `Completed "no vote, slept: true"`},
	{
		name: "handlers answer", code: "handlers", want: `Completed "enough" | custom status: 10 | seen: 4 declined 4 10 10 10`,
		drive: func(p *play) {
			p.see(client.Update(p.ctx, p.c, p.id, raiseBy, 4))
			p.see(client.Update(p.ctx, p.c, p.id, raiseBy, -1))
			p.see(client.Query(p.ctx, p.c, p.id, getTotal, reprise.None{}))
			p.see(client.Update(p.ctx, p.c, p.id, raiseBy, 6))
			p.see(p.settled(p.id).Tags["total"], nil)
			p.see(client.Query(p.ctx, p.c, p.id, getTotal, reprise.None{}))
		},
	},
	{name: "an update waits for a step", code: "received-update", drive: placeOrder, want: `Completed "go" | effects: a | seen: a`},
	{name: "an update fails with its step", code: "received-update", decline: "a", drive: placeOrder, want: `Completed "go" | seen: declined`},
	{
		name: "a race cancels its loser", code: "race", hold: "a b", drive: endDuring("b", succeeds, "a"),
		want: `Completed "b" | effects: b | check: the outcome of activity "work" is unknown`,
	},
	{name: "all keeps the order", code: "all", hold: "a b", drive: func(p *play) { p.finish("b"); p.finish("a") }, want: `Completed "a b" | effects: b a`},
	{name: "all waits despite an error", code: "all", hold: "a b", drive: func(p *play) { p.refuse("a"); p.finish("b") }, want: `Failed declined | effects: b`},
	{
		name: "map keeps its limit", code: "map", hold: "a b c", drive: func(p *play) { p.finish("b"); p.finish("c"); p.finish("a") },
		want: `Completed "a b c" | effects: b c a`,
	}, {
		name: "map is canceled", code: "map", hold: "a b", drive: cancelDuring("a", "b"),
		want: `Canceled canceled+outcome_unknown | check: the outcome of activity "work" is unknown; the outcome of activity "work" is unknown`,
	},
	{name: "a batch tolerates a failure", code: "batch", ownWorker: true, decline: "b", want: `Completed "2 done, 1 failed" | effects: a c`},
	{name: "a batch fails", code: "batch", ownWorker: true, decline: "a b", want: `Failed batch`},

	{name: "a saga succeeds", code: "saga", want: `Completed "c" | effects: a b c`},
	{name: "a saga fails at its first step", code: "saga", decline: "a", want: `Failed declined`},
	{name: "a saga fails at its last step", code: "saga", decline: "c", want: `Failed declined | effects: a b undo-b undo-a`},
	{name: "a saga is canceled at its first step", code: "saga", hold: "a", drive: cancelDuring("a"), want: `Canceled canceled+outcome_unknown | effects: undo-a`},
	{name: "a saga is canceled at its second step", code: "saga", hold: "b", drive: cancelDuring("b"), want: `Canceled canceled+outcome_unknown | effects: a undo-b undo-a`},
	{name: "a saga is canceled at its last step", code: "saga", hold: "c", drive: cancelDuring("c"), want: `Canceled canceled+outcome_unknown | effects: a b undo-c undo-b undo-a`},
	{
		name: "a saga is canceled during an undo", code: "saga", decline: "c", hold: "undo-b",
		drive: func(p *play) { cancelDuring("undo-b")(p); p.finish("undo-b") },
		want:  `Failed declined | effects: a b undo-b undo-a`,
	}, {
		name: "an undo fails", code: "saga", decline: "c undo-b",
		want: `Failed compensation+declined | effects: a b undo-a | check: activity "work" may not have been undone`,
	}, {
		name: "an undo fails after a cancellation", code: "saga", hold: "b", decline: "undo-a", drive: cancelDuring("b"),
		want: `Failed canceled+compensation+declined+outcome_unknown | effects: a undo-b | check: activity "work" may not have been undone`,
	}, {
		name: "a saga cancels a sibling before it undoes", code: "parallel-saga", hold: "b c", drive: endDuring("c", declines, "b"),
		want: `Failed declined | effects: a undo-b undo-gift refund-a`,
	}, {
		name: "parallel steps of a saga are canceled", code: "parallel-saga", hold: "b c", drive: cancelDuring("b", "c"),
		want: `Canceled canceled+outcome_unknown | effects: a undo-c undo-b undo-gift refund-a`,
	}, {
		name: "a saga undoes one step", code: "saga-alternative", hold: "a", drive: func(p *play) { p.begun("a"); p.raise("yes", `"go"`) },
		want: `Completed "b" | effects: undo-a b`,
	},

	{name: "a section succeeds", code: "transfer", want: `Completed "7" | effects: a`},
	{
		name: "a section fails after a change", code: "transfer", decline: "a",
		want: `Failed declined | check: operation "add" of @account@from may not have been undone`,
	},
	{name: "a failed operation changes nothing", code: "entity", want: `Completed "5"`},

	{name: "a start gets the default version", code: "versioned", want: `Completed "v1-as-1" | effects: v1-as-1`},
	{name: "a start names its version", code: "versioned", version: "2", want: `Completed "v2-as-2" | effects: v2-as-2`},
	{
		name: "a run continues as new with a pending call and an event", code: "rounds", input: "2", hold: "round2",
		drive: func(p *play) { p.raise("yes", `"kept"`); p.finish("round2") },
		want:  `Completed "kept" | effects: round2 round1`,
	},

	{name: "a retry retracts items", code: "stream", flaky: "a", drive: readWords, want: `Completed "a" | effects: a | seen: first attempt-2 last`},
	{name: "a retry gets the progress", code: "progress", flaky: "from-start", want: `Completed "from-half" | effects: from-half`},
	{name: "calls have options", code: "options", flaky: "b", drive: listLimiters, want: `Completed "d" | effects: a b c d | seen: provider`},
	{
		name: "a call is made at most once", code: "options", flaky: "c",
		want: `Failed outcome_unknown | effects: a b | check: the outcome of activity "work" is unknown`,
	},
	{name: "a value is large", code: "large", want: `Completed "5000000"`},

	{name: "a job succeeds", code: "activity:work", input: `"a"`, want: `Completed "a" | effects: a`},
	{name: "a job fails", code: "activity:work", input: `"a"`, decline: "a", want: `Failed declined`},
	{name: "a queue keeps its limit", code: "queued", input: `"a1"`, hold: "a1", drive: fillQueue, want: `Completed "a1" | effects: b1 a1 a2 | seen: Pending`},
	{name: "a schedule starts a run", drive: triggerSchedule, want: `Completed "ticktick"`},

	{name: "a result does not fit", code: "unfit-result", want: `Parked | effects: false`},
	{name: "an input does not fit", code: "child", input: "7", want: `Parked`},
	{
		name: "an event does not fit", code: "listener", drive: func(p *play) { p.raise("yes", "false"); p.raise("yes", `"go"`) },
		want: `Completed "go" | unread: yes`,
	}, {
		name: "an update does not fit", code: "handlers", want: `Completed "enough" | custom status: 10 | seen: refused 10`,
		drive: func(p *play) {
			p.see(client.Update(p.ctx, p.c, p.id, reprise.NewUpdate[string, int]("raise"), "10"))
			p.see(client.Update(p.ctx, p.c, p.id, raiseBy, 10))
		},
	}, {
		name: "a bug parks a saga, and names its file", code: "bug", want: `Parked | effects: a | seen: true`,
		drive: func(p *play) {
			file := map[string]string{inGo: "features_test.go:", inTypeScript: "features.ts:", inPython: "features.py:"}[p.language]
			p.see(strings.Contains(p.settled(p.id).Parked, file), nil)
		},
	}, {
		name: "an operator lets a parked saga fail", code: "bug", want: `Failed | effects: a undo-a`,
		drive: func(p *play) {
			p.settled(p.id)
			check(p.T, p.c.LetFail(p.ctx, p.id))
			p.until("ExecutionCompleted")
		},
	}, {
		name: "a termination undoes nothing", code: "saga", hold: "b",
		drive: func(p *play) { p.begun("b"); check(p.T, p.c.Terminate(p.ctx, p.id, nil)) },
		want:  `Terminated | effects: a | check: activity "work" may not have been undone; activity "work" may not have been undone`,
	}, {
		name: "a rewind retries the failed step", code: "two-steps", hold: "a2", want: `Completed "a2" | effects: a1 a2 | seen: Failed`,
		drive: func(p *play) {
			p.refuse("a2")
			p.see(p.settled(p.id).Status, nil)
			check(p.T, p.c.Rewind(p.ctx, p.id, "the card works again"))
			p.finish("a2")
		},
	}, {
		name: "a saga that has undone steps refuses a rewind", code: "saga", decline: "b", want: `Failed declined | effects: a undo-a | seen: refused`,
		drive: func(p *play) {
			p.settled(p.id)
			p.see(nil, p.c.Rewind(p.ctx, p.id, ""))
		},
	},
}

var restartScenarios = []scenario{
	{
		name: "a patched release replays a run", code: "replay", ownWorker: true, decline: "c",
		drive: func(p *play) { replayIn(p, p.language) },
		want:  `Failed declined | effects: a b late undo-b undo-a`,
	}, {
		name: "another language replays a run", code: "replay", ownWorker: true,
		drive: func(p *play) {
			replayIn(p, map[string]string{inGo: inTypeScript, inTypeScript: inPython, inPython: inGo}[p.language])
		},
		want: `Completed "c" | effects: a b late c`,
	},
}

func replayIn(p *play, language string) {
	p.until(`result="b"`)
	p.restart(language)
	p.raise("yes", `"go"`)
}

func placeOrder(p *play) {
	p.see(client.Update(p.ctx, p.c, p.id, order, "a"))
	p.raise("yes", `"go"`)
}

func readWords(p *play) {
	var items []client.Item[string]
	for item, err := range client.Read(p.ctx, p.c, p.id, words) {
		check(p.T, err)
		items = item.Apply(items)
	}
	for _, item := range items {
		p.see(item.Value, nil)
	}
}

func listLimiters(p *play) {
	p.settled(p.id)
	limiters, err := p.c.Limiters().List(p.ctx)
	check(p.T, err)
	for _, l := range limiters {
		p.see(l.Name, nil)
	}
}

// fillQueue starts a run with the key of the first one, and then a run with another key.
func fillQueue(p *play) {
	same, other := p.id+"same", p.id+"other"
	p.others = []history.InstanceID{other}
	p.begun("a1")
	p.start(same, "queued", `"a2"`)
	p.start(other, "queued", `"b1"`)
	p.settled(other)
	p.see(p.status(same).Status, nil)
	p.finish("a1")
	p.settled(same)
}

func triggerSchedule(p *play) {
	eventually(p.T, "the schedule", func() bool { return errorOf(p.c.Schedules().Get(p.ctx, "yearly")) == nil })
	id, err := p.c.Schedules().Trigger(p.ctx, "yearly")
	check(p.T, err)
	eventually(p.T, "its run", func() bool { return errorOf(p.c.Status(p.ctx, id)) == nil })
	p.id = id
}

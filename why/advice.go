package why

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/reason"
)

// advise says what to do about the end of a trail. facts are those of its last instance.
func advise(hub history.TaskHub, t trail, facts Facts) []Advice {
	last := t.last()
	if !t.cycle {
		if all := onDrain(last.Cause); all != nil {
			return all
		}
		a := advisor{hub, last.Instance}
		if all := a.onWorker(last.Cause, facts); all != nil {
			return a.withFacts(a.orMisspelt(last.Cause, facts, all), facts)
		}
		all := slices.Concat(onDeadlock(hub, t), a.onExcluded(last.Cause, facts), a.orMisspelt(last.Cause, facts, a.on(last.Cause)))
		if !a.id.IsEntity() && facts.Status == history.Pending && codeOf(last.Cause).IsOfType() { // so nothing runs twice
			all = slices.Insert(all, 0, Advice{"If a client has made a mistake, start it again with the right input", a.startAgain(facts)})
		}
		if facts.Canceling && last.Cause.Kind == history.WaitsForQueue {
			all = append(all, Advice{"Or end it without its cleanup", a.about("terminate")})
		}
		for _, c := range facts.Causes { // a timer may be the time limit of an update
			if last.Cause.Kind == history.WaitsForTimer && last.Cause.State == "" && c.Kind == history.WaitsForUpdate && c.More == 0 {
				all = append(all, Advice{"If the timer is the time limit for an update, send that", a.on(c)[0].Command})
			}
		}
		return a.withFacts(a.withUnlock(all, facts), facts)
	}
	var doubts, remedies []Advice
	for _, l := range t.inCycle() {
		if l.Instance.IsEntity() {
			continue
		}
		a := advisor{hub, l.Instance}
		if l.Others > 0 {
			doubts = append(doubts, Advice{fmt.Sprintf("First see what else %s waits for, because that may end the cycle", a.id), a.about("status")})
		}
		remedies = append(remedies, Advice{fmt.Sprintf("To break the cycle, it is enough to cancel %s", a.id), a.about("cancel")})
	}
	return slices.Concat(doubts, onDeadlock(hub, t), remedies, []Advice{{Text: "Terminate one only if it ignores that: its code cannot undo anything then"}})
}

// advisor gives advice about one instance.
type advisor struct {
	hub history.TaskHub
	id  history.InstanceID
}

func (a advisor) on(c history.Cause) []Advice {
	if next := awaited(c); next != "" {
		return []Advice{{"Too many instances are involved for one answer. Ask about the next one", advisor{a.hub, next}.about("why")}}
	}
	if c.LacksKey() {
		return a.onReason(reason.NoKey, c)
	}
	if c = c.WithCode(); c.Code == string(reason.UnknownField) {
		return a.onUnknownField(c)
	} else if c.Code == string(reason.Misfit) {
		return append(slices.Concat(a.onMisfit(c), a.onWrongResult(c)), Advice{"Or end the run without running its code", a.about("terminate")})
	}
	if c.State == history.CodeBacksOff {
		return []Advice{{Text: "Repair what makes it fail. The code of the orchestrator tries again at " + moment(c.Until)}}
	}
	switch c.Kind {
	case history.WaitsForEvent:
		if codeOf(c) == reason.SkippedEvent {
			return a.onSkippedEvent(c)
		}
		return []Advice{{"Raise the event, if it should have come by now", a.command("raise", []string{string(a.id), c.Target}, "--data", "JSON")}}
	case history.WaitsForUpdate:
		return []Advice{{"Send the update, if it should have come by now", a.command("update", []string{string(a.id), c.Target}, "--data", "JSON")}}
	case history.WaitsForTimer:
		if c.State == history.StepRunsOn {
			return []Advice{{Text: "Wait: the orchestration goes on when the step has returned, at the latest at " + moment(c.Until)}}
		}
		return []Advice{{Text: "Wait: it continues by itself at " + moment(c.Until)}}
	case history.WaitsForActivity:
		if c.LastFailure == history.EncryptedText || strings.HasSuffix(c.LastFailure, ": "+history.EncryptedText) {
			read := Advice{"To read the error, you need the key", a.command("timeline", []string{string(a.id)}, "--payload-key", "FILE")}
			return append(a.onActivity(c), read)
		}
		return a.onActivity(c)
	case history.WaitsForQueue:
		return a.onPlace(c)
	case history.WaitsForCode:
		return a.onCode(c)
	case history.WaitsForResume:
		if c.Subject != "" {
			return []Advice{{"Resume that ancestor", advisor{a.hub, c.ToResume(a.id)}.about("resume")}}
		}
		return []Advice{{"Resume it", a.about("resume")}}
	case history.WaitsForCancel:
		return []Advice{{"Cancel it when it is no longer needed", a.about("cancel")}}
	case history.WaitsForLeader:
		return []Advice{{"Start the nodes that are down, or repair the network: a partition needs most of its nodes. See how they are", showCluster()}}
	}
	switch {
	case c.State == history.MemoryBusy:
		return []Advice{{Text: "Wait: it continues when the replays before it have ended. With more memory, a node runs more of them at a time"}}
	case c.State == history.MemoryTooSmall:
		return a.onReason(reason.MemoryTooSmall, c)
	case c.State == history.ClusterPaused:
		return []Advice{{`The cluster is paused after its restore, and "reprise cluster" says what it has lost. If the old one does not run any more, let this one run`, append(showCluster(), "resume")}}
	case c.State == history.ClusterFrozen:
		return []Advice{{"An operator has frozen the cluster. Unless a restored cluster takes over its work, let it run again", append(showCluster(), "thaw")}}
	case c.State == history.NeedsUpgrade:
		return []Advice{{"When all nodes run the new release, finish the upgrade. Afterwards you cannot go back", append(showCluster(), "upgrade")}}
	case c.State == history.DisksFull:
		return []Advice{{"Make space on the disks. See which ones are full", showCluster()}}
	case !c.Began.IsZero():
		return []Advice{{Text: "Wait until its code returns. If that hangs, the log of its node has the stack; move slow work into an activity"}}
	}
	return []Advice{{"Wait: it continues by itself. If this answer stays the same, look for a node that is down or overloaded", showCluster()}}
}

// orMisspelt puts the advice for a misspelt name before that for missing code, if a similar name is known.
func (a advisor) orMisspelt(c history.Cause, f Facts, others []Advice) []Advice {
	if f.Meant == nil {
		return others
	}
	var first Advice
	switch meant := f.Meant(c); {
	case meant == "":
		return others
	case a.id.IsEntity():
		first = Advice{fmt.Sprintf("If you meant %q, correct the name in the sender. Let each waiting operation fail with this command, and send it again", meant), a.failOperation()}
	case c.Kind == history.WaitsForActivity:
		first = Advice{fmt.Sprintf("If you meant %q, correct the name in the orchestrator, for new instances. This one keeps the wrong name; end it if you can start it again", meant), a.about("cancel")}
	default:
		first = Advice{fmt.Sprintf("If you meant %q, end this instance, and start one with that name", meant), a.about("terminate")}
	}
	text := others[0].Text
	others[0].Text = "If the name is right, " + strings.ToLower(text[:1]) + text[1:]
	return slices.Insert(others, 0, first)
}

func (a advisor) onActivity(c history.Cause) []Advice {
	task := []string{string(a.id), fmt.Sprint(*c.Task)}
	first := Advice{Text: "Wait until the activity returns"}
	switch c.State {
	case history.ActivityCanceled:
		first.Text = "Wait until the activity returns. At " + moment(c.Until) + ", the orchestration goes on without its outcome"
	case history.ActivityByToken:
		return []Advice{{"Wait for the other system, or report the result yourself", a.command("complete", []string{c.Token}, "--data", "JSON")}}
	case history.ActivityBacksOff:
		first = Advice{"Repair what makes it fail. Then wait, or end the back-off", a.command("retry", task)}
	case history.ActivityHeld:
		if c.AwaitsResult() {
			return []Advice{
				{"Give it a result that fits", a.command("resolve", task, "--result", "JSON")},
				{Text: "Or, if the result is right, deploy an orchestrator whose type fits it"},
				{"Or let it fail", a.command("resolve", task, "--failure", "TEXT")},
			}
		}
		return a.onHeldActivity(c, task)
	case history.ActivitySuspect:
		first.Text = "Wait: it goes on by itself, unless it is the one that ends the process"
	case history.ActivityUnbound:
		first.Text = fmt.Sprintf("Deploy a node that binds activity %q, with the labels that the call demands, if any", c.Target)
	case history.ActivityQueued:
		first.Text = "Wait until other activities return; if they hang, give them a Timeout. Or add a node, or let each node run more (Config.Activities, Config.Memory)"
	case history.ActivityLimited:
		first.Text = fmt.Sprintf("Wait, or deploy higher limits for %q (reprise.LimitActivity)", c.Target)
	case history.ActivityNeedsPermit:
		first = a.onPermit(c.Limiter)
	case history.ActivityHubLimited:
		first = Advice{"Wait until other activities return, or raise the limit of the task hub", a.command("hub set", nil, "--concurrent-activities", "N")}
	}
	byHand := Advice{"Or, if you know its outcome, give the activity its result by hand", a.command("resolve", task, "--result", "JSON")}
	switch inGo, differs := a.onGoActivity(c); {
	case codeOf(c) == reason.ActivityReleaseAway, codeOf(c) == reason.KeptForRelease, codeOf(c) == reason.Withdrawn, codeOf(c) == reason.WorkerLostNode,
		codeOf(c).Is(reason.Idle):
		return append(a.onReason(codeOf(c), c), byHand)
	case differs:
		first = inGo
	case c.OnWorker && codeOf(c) == reason.NoLabels:
		first = a.seeWorkers(fmt.Sprintf("Connect a worker that runs activity %q to a node with these labels (--label)", c.Target))
	case c.OnWorker && (c.State == history.ActivityUnbound || codeOf(c) == reason.LastWorkerLeft):
		first = a.seeWorkers(fmt.Sprintf("Start a worker that runs activity %q, or deploy a node that binds it", c.Target))
	case c.OnWorker && c.State == history.ActivityQueued:
		first = a.seeWorkers("Wait until other activities return, or start more workers, or let each one run more")
	}
	if c.State == history.ActivityBacksOff {
		return []Advice{first, a.retryAll(c), byHand, {"Or let it fail", a.command("resolve", task, "--failure", "TEXT")}}
	}
	return []Advice{first, byHand}
}

// retryAll follows the advice to retry an activity.
func (a advisor) retryAll(c history.Cause) Advice {
	return Advice{"Or do that in all orchestrations", a.command("retry", nil, "--waits-for", history.Wait{Kind: c.Kind, Target: c.Target}.String())}
}

func (a advisor) onHeldActivity(c history.Cause, task []string) []Advice {
	if codeOf(c) == reason.Unencoded {
		return []Advice{
			{"Its function has succeeded, but the result is lost. Give that by hand", a.command("resolve", task, "--result", "JSON")},
			{"Or deploy code whose result can be encoded. Then run it again, with the same idempotency key", a.command("retry", task)},
		}
	}
	if c.AwaitsRepair() {
		return []Advice{
			{Text: fmt.Sprintf("If activity %q has a bug, deploy a repair; it is tried again at once. If the error is the answer of a service, give it a code with reprise.NewError", c.Target)},
			{"If the cause is gone, try it again", a.command("retry", task)},
			a.retryAll(c),
			{"Or give the activity its result by hand", a.command("resolve", task, "--result", "JSON")},
			{"Or let it fail", a.command("resolve", task, "--failure", "TEXT")},
		}
	}
	repair := fmt.Sprintf("Deploy a program in which activity %q is repaired; it gets a try at once. The output of the ended processes may have the stack", c.Target)
	if c.OnWorker || c.OnGoWorker {
		repair = fmt.Sprintf("Deploy workers in which activity %q is repaired. The output of the ended workers may have the stack", c.Target)
	}
	return []Advice{
		{Text: repair},
		{"If the cause is gone, wait for its next try, or have that now", a.command("retry", task)},
		{"Or give the activity its result by hand", a.command("resolve", task, "--result", "JSON")},
		{"Or end the orchestration", a.about("terminate")},
	}
}

func (a advisor) onCode(c history.Cause) []Advice {
	switch {
	case c.State == history.CodeEndsProcess:
		return a.onEndsProcess(c)
	case c.Withheld():
		return []Advice{{"Wait for the check, or deploy a program that passes preflight, such as the old one. See what holds the nodes back", showCluster()}}
	case c.Name != "": // it is unbound
		worker := fmt.Sprintf("a worker that has the code of %s", history.WorkOf("", c.Name, c.Version))
		if activity, isBuiltIn := builtin.Needs(c.Name); isBuiltIn {
			worker = fmt.Sprintf("a worker that binds activity %q by its name", activity)
		}
		return []Advice{
			a.seeWorkers("Start " + worker + ". The work then continues by itself"),
			{"Or, if your code runs inside the nodes, deploy it there. See which code they have", append(showCluster(), "-o", "json")},
		}
	case codeOf(c).Advice() != nil:
		return a.onReason(codeOf(c), c)
	}
	return a.onReason(reason.Unrecordable, c) // its advice fits all faults of code
}

func codeOf(c history.Cause) reason.Code { return reason.Code(c.WithCode().Code) }

// onReason returns the advice that the table of reasons has for a code.
func (a advisor) onReason(code reason.Code, c history.Cause) (all []Advice) {
	words := strings.NewReplacer("{host}", host(c), "{work}", history.WorkOf("", c.Name, c.Version).String(), "{recipe}", history.BadReleaseRecipe, "{subject}", c.Subject)
	for _, one := range code.Advice() {
		switch text := words.Replace(one.Text); one.Command {
		case "":
			all = append(all, Advice{Text: text})
		case "workers":
			all = append(all, a.seeWorkers(text))
		default:
			all = append(all, Advice{text, a.fromTable(one.Command, c.Subject)})
		}
	}
	return all
}

// fromTable completes the command of a [reason.Advice].
func (a advisor) fromTable(command, subject string) []string {
	name, last, ofSubject := strings.Cut(command, " {subject} ")
	switch {
	case !ofSubject:
		return a.about(name)
	case strings.HasPrefix(last, "--"):
		return a.command(name, []string{subject}, last)
	}
	return a.command(name, []string{subject, last})
}

func (a advisor) onUnknownField(c history.Cause) []Advice {
	missing, inMessage := readDropping(c)
	all := slices.Concat(onRenamedField(c.Subject, missing), a.onReason(reason.UnknownField, c))
	switch {
	case c.State == history.CodeStateMismatch:
		return append(all, Advice{"Or delete the state, if nobody needs it", a.about("purge")})
	case a.id.IsEntity():
		return append(all, Advice{"Or let the operation fail now, so that the others can run", a.failOperation()})
	case inMessage:
		all = append(all, Advice{"If the field came with a bad release, find it in this list, and withdraw it with `reprise withdraw --move`. " +
			"Runs that have not read the field then ignore it. Other releases take over its runs, so check first that they read its inputs in the same way",
			a.command("releases", nil)})
	}
	return append(slices.Concat(all, a.onWrongResult(c)), Advice{"Or end the run without running its code", a.about("terminate")})
}

func (a advisor) onEndsProcess(c history.Cause) []Advice {
	repair := "Deploy a program in which this is repaired; it tries the instance at once. The output of the ended processes may have the stack"
	if c.OnWorker || c.OnGoWorker {
		repair = "Deploy workers in which this is repaired. The output of the ended workers may have the stack"
	}
	giveUp := Advice{"Or end it without running its code", a.about("terminate")}
	if a.id.IsEntity() {
		giveUp = Advice{"Or let its next operation fail, so that the others can run", a.failOperation()}
	}
	return []Advice{{Text: repair}, {"If the cause is gone, wait for its next try, or have that now", a.about("retry")}, giveUp}
}

// withUnlock puts the end of a lock before the advice to purge an entity, because a locked one refuses that.
func (a advisor) withUnlock(all []Advice, f Facts) []Advice {
	purge := slices.IndexFunc(all, func(one Advice) bool { return slices.Equal(one.Command, a.about("purge")) })
	lock := slices.IndexFunc(f.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForUnlock })
	if purge < 0 || lock < 0 {
		return all
	}
	holder := advisor{a.hub, history.InstanceID(f.Causes[lock].Target)}
	return slices.Replace(all, purge, purge+1,
		Advice{fmt.Sprintf("Or delete the state, if nobody needs it. First end %s, whose lock prevents that", holder.id), holder.about("cancel")},
		Advice{"When no run holds the lock, delete the state. The operations that wait then begin with the zero value", a.about("purge")})
}

// failOperation returns the command that lets the next operation of an entity fail.
func (a advisor) failOperation() []string {
	return a.command("resolve", []string{string(a.id)}, "--failure", "TEXT")
}

func showCluster() []string { return []string{"reprise", "cluster"} }

// about returns a command whose only argument is the instance.
func (a advisor) about(name string) []string { return a.command(name, []string{string(a.id)}) }

// command returns a command for the task hub.
func (a advisor) command(name string, args []string, flags ...string) []string {
	words := strings.Fields("reprise " + name)
	if a.hub != history.DefaultTaskHub {
		flags = append(flags, "--task-hub", string(a.hub))
	}
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return slices.Concat(words, flags, []string{"--"}, args) // or an ID could act as a flag
	}
	return slices.Concat(words, args, flags)
}

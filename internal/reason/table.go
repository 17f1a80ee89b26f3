package reason

// Why an instance is parked. The key of its row has most of these as numbers.
const (
	Unbound        Code = "unbound"
	Mismatch       Code = "mismatch"
	StateMismatch  Code = "state-mismatch"
	Stuck          Code = "stuck"
	Unrecordable   Code = "unrecordable"
	LacksLocal     Code = "lacks-local"
	LacksOperation Code = "lacks-operation"
	AwaitsRelease  Code = "awaits-release"
	Panicked       Code = "panicked"
	CodecFails     Code = "codec-fails"
	NoRoom         Code = "no-room"
	MemoryTooSmall Code = "memory-too-small"
	EndsProcess    Code = "ends-process"
	NoKey          Code = "no-key"
	UnknownField   Code = "unknown-field"
	Misfit         Code = "misfit"
	NeedsUpgrade   Code = "needs-upgrade"
	NeedsDecision  Code = "needs-decision"
	OldWorker      Code = "old-worker"
)

// Why nobody runs the code of an instance.
const (
	Withheld        Code = "withheld"
	UnknownVersion  Code = "unknown-version"
	UnknownName     Code = "unknown-name"
	Drained         Code = "drained"
	WorkersDrained  Code = "workers-drained"
	WorkersSentAway Code = "workers-sent-away"
	NoWorker        Code = "no-worker"
	NoActiveWorker  Code = "no-active-worker"
	NoGoWorker      Code = "no-go-worker"
	WorkersStopping Code = "workers-stopping"
	WorkersBlocked  Code = "workers-blocked"
	Withdrawn       Code = "release-withdrawn"
	KeptForRelease  Code = "kept-for-release"
	OtherVersions   Code = "other-versions"
	WorkersSilent   Code = "workers-silent"
	WorkerCame      Code = "worker-came"
	WorkerLeft      Code = "worker-left"
	WorkersBusy     Code = "workers-busy"
	WorkerBusy      Code = "worker-busy"
	WorkerRefused   Code = "worker-refused"
	ReleaseAway     Code = "release-away"
	OnlyCanary      Code = "only-canary"
)

// Why an activity has not begun.
const (
	ActivityUnbound Code = "activity-unbound"
	NoLabels        Code = "no-labels"
	ActivityDrained Code = "activity-drained"
	KeepsFailing    Code = "keeps-failing"
	WrongResult     Code = "wrong-result"
)

// Why a step waits although its value has come.
const (
	SkippedEvent Code = "skipped-event"
	Unencoded    Code = "unencoded"
)

// Why an activity or a turn is in a queue.
const (
	Queued              Code = "queued"
	WorkerGrace         Code = "worker-grace"
	WorkersFull         Code = "workers-full"
	ActivityReleaseAway Code = "activity-release-away"
)

// Why an activity or a turn that has begun does not end.
const (
	WorkerCutOff   Code = "worker-cut-off"
	WorkerLostNode Code = "worker-lost-node"
	LastWorkerLeft Code = "last-worker-left"
)

// Why an activity without a time limit takes long.
const (
	Idle           Code = "idle"
	IdleAtMostOnce Code = "idle-at-most-once"
	Interrupted    Code = "interrupted"
	NotCompleted   Code = "not-completed"
)

// OtherOrder is a [Mismatch] of code that does not repeat itself, or whose steps have changed places.
const OtherOrder Code = "other-order"

// OrderRecipe is the page that tells how to get out of [OtherOrder].
const OrderRecipe = "https://github.com/reprise-run/reprise/blob/main/docs/develop/versioning.md#change-the-order-of-a-list"

// PanickedInReplay is a [Mismatch] of code that panics where the history goes on.
const PanickedInReplay Code = "panicked-in-replay"

// OperationPanicked is [Panicked] for an entity.
const OperationPanicked Code = "operation-panicked"

type row struct {
	code   Code
	within Code // which it refines
	// texts are its stored forms; the first one is written. %s is the subject, and * at either end any text.
	texts   []string
	says    string // its sentence, if that is not the stored text
	begins  string // or what its sentence has instead of the fixed beginning of that
	title   string // of a group in the overview
	label   string // in metrics; empty: that of the code which it refines
	decodes bool   // [NoKey], [UnknownField] and [Misfit] refine it
	workers bool
	person  bool
	passes  bool // see [Code.EndsWithWorker]
	advice  []Advice
}

var (
	startGoWorker = []Advice{{"Start a worker that binds {work}. If an autoscaler should do that, check it", "workers"}}
	awaitWorkers  = []Advice{{"Wait, or start another worker; the instance continues by itself. Python and Java run turns only after their earlier activities", "workers"}}
)

// table has all reasons. [Read] takes the first one that fits.
var table = []row{
	{code: Unbound, label: "unbound", title: "no node binds %s", person: true},
	{code: Mismatch, label: "nondeterministic", person: true, advice: []Advice{
		{Text: "Run the release that recorded its last steps{earlier} on at least one {host}. It continues there at once, unless a canary or a withdrawal keeps it from that release"},
		{Text: "Then deploy your change so that only new runs get it, with a patch (o.Patched in Go) or a new version; see {recipe}"},
		{"Write a test that fails until the code fits", "repro"},
	}},
	{code: PanickedInReplay, within: Mismatch, person: true, advice: []Advice{
		{Text: "Run a repaired release, or the one that recorded its last steps{earlier}, on at least one {host}. It continues there at once, unless a canary or a withdrawal keeps it from that release"},
		{"Write a test that fails until the code is repaired", "repro"},
	}},
	{code: OtherOrder, within: Mismatch, person: true, advice: []Advice{
		{"If the code ranges over a map, sort the keys. For this run, let it first visit the keys that its history has, in that order", "history"},
		{Text: "If a release has changed the order of a list, deploy the old order, and sort only behind a patch (o.Patched)"},
		{Text: "If an input has a random value or a setting, any new build continues the run. Take such values from o.NewID or an activity; see " + OrderRecipe},
		{"Or end this run, and start one for the rest of its work", "terminate"},
	}},
	{code: StateMismatch, decodes: true, label: "nondeterministic", person: true, advice: []Advice{
		{Text: "Run a release that can decode the state on at least one {host}, with the keys that its codec needs. The operations continue there at once"},
		{"Or delete the state, if nobody needs it. The operations that wait then begin with the zero value", "purge"},
	}},
	{code: Stuck, label: "stuck", person: true,
		advice: []Advice{{Text: "Deploy a program in which this is repaired. If the code has waited for something that works again, restart its {host} instead"}}},
	{code: Unrecordable, label: "unrecordable", person: true,
		advice: []Advice{{Text: "Deploy a program in which this is repaired. Each new program tries the instance again"}}},
	{code: LacksLocal, decodes: true, label: "incomplete", person: true,
		advice: []Advice{{Text: "Deploy a program that binds the local activity together with the orchestrator"}}},
	{code: LacksOperation, decodes: true, label: "incomplete", person: true,
		advice: []Advice{{"Deploy a {host} that can run the operation. If the sender has made a mistake, wait until the operation fails, or use \"reprise resolve\". See what waits behind it", "entity"}}},
	{code: AwaitsRelease, label: "incomplete", person: true, advice: []Advice{
		{Text: "Run the newer release on at least one {host}. If it binds the operation, the entity continues there at once"},
		{"After a rollback, deploy a new build: with the fields to keep them, or without them and with a renamed type to drop them. See the state", "entity"},
	}},
	{code: Panicked, label: "panicked", person: true, advice: []Advice{
		{Text: "Run the previous release, or a repaired one, on at least one {host}. It continues there by itself, unless a canary or a withdrawal keeps it from that release. The log of the {host} that ran it has the stack"},
		{"Or let the run fail. If it uses a saga, that undoes its completed steps. Steps in catch, except and finally do not run. Its status then has the message and the stack, also encrypted ones", "let-fail"},
	}},
	{code: OperationPanicked, within: Panicked, person: true, advice: []Advice{
		{Text: "Run the previous release, or a repaired one, on at least one {host}. The entity continues there by itself, unless a canary or a withdrawal keeps it from that release. The log of the {host} that ran it has the whole stack"},
		{"Or let only this operation fail, so that the others can run. The state stays as it is", "let-fail"},
	}},
	{code: CodecFails, decodes: true, label: "codec", person: true,
		advice: []Advice{{Text: "Repair what the codec needs, such as its key service, or deploy a program that can read the payload. The instance is tried again by itself"}}},
	{code: NeedsDecision, label: "decision", person: true,
		advice: []Advice{{"See the choices, and whether other code would help", "why"}}},
	{code: NoRoom, label: "crowded"},
	// Stored rows have it as a kind of LacksLocal.
	{code: NeedsUpgrade, within: LacksLocal, label: "crowded", texts: []string{"*edition %s needs a newer format level: upgrade all nodes of the cluster"},
		says: "its code needs a newer format level: upgrade all nodes of the cluster"},
	{code: OldWorker, within: LacksLocal, texts: []string{"*its %s needs a Go worker that was built with a newer release of Reprise"}, person: true,
		advice: []Advice{{"Build a worker with the release of the nodes, and start it. The instance continues there by itself", "workers"}}},
	{code: MemoryTooSmall, label: "memory", person: true, advice: []Advice{
		{Text: "If a worker runs its code, restart that with more memory (GOMEMLIMIT, or the limit of its container). Otherwise restart the nodes with more (also --memory or Config.Memory). It then continues by itself"},
		{"Or end it. To avoid this, let the code keep less data in its variables, or continue as new", "terminate"},
	}},
	{code: EndsProcess, within: Stuck, texts: []string{"held, because it may end the process*"}, begins: "quarantined, because it may end the process", label: "ends-process", person: true},
	{code: NoKey, texts: []string{"the payload key is missing"}, person: true,
		advice: []Advice{{Text: "Add the key with this ID to the key file of all {host}s, and restart them. The work then continues by itself"}}},
	{code: UnknownField, texts: []string{`*the code would drop the field "%s"`}, title: "%s waits for code that knows a field", person: true, advice: []Advice{
		{Text: "Run a release that knows the field on at least one {host}. The work then continues by itself. During a canary, a run stays with its release, so end the canary if it is good"},
		{Text: "If the field may be dropped, and has no new name, ignore it as docs/reference/fields.md says, and deploy. In Go, add this line to its struct: _ struct{} `reprise:\"ignore={subject}\"`"},
	}},
	{code: Misfit, texts: []string{"the value does not fit its type"}, title: "%s waits for code with a type that fits", person: true,
		advice: []Advice{{Text: "Run a release whose type fits the value on at least one {host}. The work then continues by itself"}}},
	{code: Unencoded, within: KeepsFailing, texts: []string{"its result cannot be encoded, and it waits for a retry or a result by hand"}, title: "%s has a result that cannot be encoded", person: true},
	{code: SkippedEvent, title: "%s did not fit, and was skipped", person: true,
		texts: []string{"the last one was skipped (%s); correct its data, or make a field that may be missing optional, and send it again",
			"the last one was skipped (%s); correct its data, or give a field that may be missing omitempty or a pointer, and send it again"}},

	{code: Withheld, within: Unbound, texts: []string{"*with code that has passed preflight"}, person: true},
	{code: UnknownVersion, within: Unbound, passes: true, texts: []string{"no node binds the name: version *"}, begins: "version ", person: true},
	{code: UnknownName, within: Unbound, passes: true, texts: []string{"no node binds the name", "no node binds the name: %s is not bound"}, says: "no running node or worker has code named %s", person: true},
	{code: Drained, within: Unbound, texts: []string{"*there is other code on drained nodes: %s"}, person: true},
	{code: WorkersDrained, within: Unbound, passes: true, texts: []string{"its workers are connected to drained nodes: %s"}, workers: true, person: true},
	{code: WorkersSentAway, within: Unbound, passes: true, texts: []string{"no worker runs it; the workers of its task hub were sent away by drained nodes: %s"}, workers: true, person: true},
	{code: NoWorker, within: Unbound, passes: true, texts: []string{"no worker is connected that runs %s"}, workers: true, person: true,
		advice: []Advice{{"Start a worker with its code in this task hub. If a node binds the same name, the worker needs work item filters", "workers"}}},
	{code: NoActiveWorker, within: Unbound, passes: true, texts: []string{"no worker that takes work runs %s"}, workers: true, person: true},
	{code: NoGoWorker, within: Unbound, texts: []string{"no worker that binds it is connected"}, workers: true, person: true, advice: startGoWorker},
	{code: WorkersStopping, within: Unbound, texts: []string{"the workers that bind it are stopping"}, workers: true, person: true, advice: startGoWorker},
	{code: WorkersBlocked, within: Unbound, texts: []string{"the workers that bind it take no work, because the main loop of their program is blocked"}, workers: true, person: true,
		advice: []Advice{{"Wait until the program answers again, or start another worker. Move long computations and blocking calls to a thread", "workers"}}},
	{code: Withdrawn, within: Unbound, texts: []string{"only workers of the withdrawn release %s bind it"}, workers: true, person: true,
		advice: []Advice{{"Start a worker of another release", "workers"}, {"Or, if this one is good, let it take work again", "withdraw {subject} --undo"}}},
	{code: KeptForRelease, within: Unbound, title: "%s waits for a canary or a withdrawn release", workers: true, person: true,
		texts: []string{"*it belongs to release %s, which is withdrawn or away; another release may misread its inputs"}, advice: []Advice{
			{"To finish it on {subject}, run workers of that release", "workers"},
			{"If it is withdrawn, finish any other canary, and make {subject} the canary with a share of 0", "canary {subject} 0"},
			{"Then let {subject} take work again", "withdraw {subject} --undo"},
			{"Or, if its inputs mean the same to the other releases, give them all runs of {subject}. After a move, runs drop the fields of new messages that only this release declares", "withdraw {subject} --move"},
		}},
	{code: OtherVersions, within: Unbound, texts: []string{"the connected workers bind only other versions: %s"}, workers: true, person: true,
		advice: []Advice{{"Start a worker that binds {work}, such as one of the release that started the instance", "workers"}}},
	{code: WorkersSilent, within: Unbound, texts: []string{"its workers do not answer"}, title: "%s waits for workers that do not answer", workers: true, person: true,
		advice: []Advice{{"Restart the workers, or repair their network; the instance is tried again by itself", "workers"}}},
	{code: ReleaseAway, within: Unbound, texts: []string{"it waits for the workers of its release to connect again"}, title: "%s waits for its release", workers: true,
		advice: []Advice{{"Wait: if they do not come back, another release takes it within five minutes", "workers"}}},
	{code: OnlyCanary, within: Unbound, texts: []string{"only the canary %s binds it, and must not take it"}, title: "%s waits for a release other than the canary", workers: true, person: true,
		advice: []Advice{{`Start a worker of another release. Or, if the canary is good, give it all runs and end it with "reprise canary --end"`, "workers"}}},
	{code: WorkerCame, within: Unbound, texts: []string{"a worker has connected meanwhile, and it waits for its turn"}, workers: true,
		advice: []Advice{{"Wait: it continues by itself. If many instances wait, start more workers", "workers"}}},
	{code: WorkerLeft, within: Unbound, passes: true, texts: []string{"its worker has disconnected"}, workers: true, person: true},
	{code: WorkersBusy, within: Unbound, passes: true, texts: []string{"its workers are busy", "its workers are busy, or do not answer"}, workers: true, advice: awaitWorkers},
	{code: WorkerBusy, within: Unbound, passes: true, texts: []string{"worker %s is busy"}, workers: true, advice: awaitWorkers},
	{code: WorkerRefused, within: Unbound, texts: []string{"worker %s"}, workers: true, person: true,
		advice: []Advice{{"Read the log of the worker. Repair it, or start one with the right code and version; the instance is tried again by itself", "workers"}}},

	{code: ActivityUnbound, title: "no node runs %s", person: true},
	{code: NoLabels, within: ActivityUnbound, texts: []string{"*that binds it has the labels %s"}, person: true},
	{code: ActivityDrained, within: ActivityUnbound, texts: []string{"*it can run only on drained nodes: %s"}, person: true},
	{code: KeepsFailing, texts: []string{"it keeps failing, and waits for a new release, a retry or a result by hand"}, title: "%s keeps failing, and waits for a repair", person: true},
	{code: WrongResult, within: KeepsFailing, texts: []string{"it has got a result from outside that does not fit, and waits for another one"}, title: "%s has got a result that does not fit", person: true},

	{code: Idle, title: "%s shows no sign of life", person: true, advice: []Advice{
		{Text: "The next attempt waits until the function returns, so make it stop when its attempt is canceled, and give each of its calls a timeout. To end this attempt, restart its {host}. If the work is only slow, wait: its result counts"},
	}},
	{code: IdleAtMostOnce, within: Idle, title: "%s takes long, and runs at most once", advice: []Advice{
		{Text: "Wait, or ask the service what has happened: an activity that runs at most once is not interrupted. Give it a Timeout to limit such waits"},
	}},
	{code: Interrupted, within: Idle, title: "%s keeps hanging", advice: []Advice{
		{Text: "Repair what it waits for. If the work is only slow, wait: each repeat has twice as long. Heartbeats or a Timeout avoid the repeats"},
	}},
	{code: NotCompleted, title: "%s waits long for its completion from outside"},

	{code: WorkerLostNode, workers: true,
		advice: []Advice{{"Wait: the worker can send its result through another node. If it does not, the attempt is lost, and a connected worker gets the activity unless it runs at most once", "workers"}}},
	{code: LastWorkerLeft, workers: true},
	{code: WorkerCutOff, workers: true, person: true, advice: []Advice{
		{Text: "Lift the limit of the proxy between worker and node, such as client_max_body_size of nginx or readTimeout of Traefik. The work then continues by itself"},
	}},

	{code: Queued},
	{code: WorkerGrace, within: Queued, texts: []string{"a worker that has lost its node may still run it; it begins when all such workers are back, or their grace is over"}, workers: true},
	{code: ActivityReleaseAway, within: Queued, title: "%s waits for a release that knows its input",
		texts: []string{"it waits for release %s, which knows its input but has left; other releases do not get it yet"}, advice: []Advice{
			{"Start that release again on at least one {host}. The activity then begins at once", "workers"},
			{Text: "Or wait: other releases of the same program get it five minutes after the last process of that release has ended. " +
				"They must know or ignore each field of the input"},
		}},
	{code: WorkersFull, within: Queued, texts: []string{"%s in the queue for the workers of its task hub"}, workers: true, advice: awaitWorkers},
}

//go:build long

package outcomes

// Feature is something that a seed can choose. Its value is its name in Go, so that a case prints as code.
type Feature string

// Kinds of steps. A step with an effect belongs to the saga around it; each execution has one.
const (
	Charge   Feature = "Charge"   // an activity calls a bank that honours keys
	Debit    Feature = "Debit"    // an activity changes a database with outbox.Once
	Mail     Feature = "Mail"     // an activity calls a service without keys
	Check    Feature = "Check"    // an activity without an effect
	Book     Feature = "Book"     // calls an entity
	Award    Feature = "Award"    // the same, with a field that only release 2 knows; one process has that release
	Peek     Feature = "Peek"     // calls an operation that only reads
	Signal   Feature = "Signal"   // signals an entity
	Sleep    Feature = "Sleep"    // waits for a timer
	Event    Feature = "Event"    // waits for an event
	Update   Feature = "Update"   // waits for an update, and replies
	Fail     Feature = "Fail"     // returns an error
	Continue Feature = "Continue" // continues as new with the remaining steps

	Sequence Feature = "Sequence"
	Parallel Feature = "Parallel"
	Race     Feature = "Race" // the first step that ends cancels the others
	Saga     Feature = "Saga"
	Child    Feature = "Child"
)

// Kinds and options of steps that only careless programs have.
const (
	Silence    Feature = "Silence"    // waits for an objection, and takes its timeout for consent
	Hasty      Feature = "Hasty"      // coroutines without a scope; the code goes on when the first has ended
	FanIn      Feature = "FanIn"      // the same; it goes on at the first error, or when all have ended
	Select     Feature = "Select"     // a race of futures, whose losers nobody looks at
	Fallback   Feature = "Fallback"   // tries its steps until one succeeds
	Handler    Feature = "Handler"    // the handler of an update starts its steps
	Background Feature = "Background" // its steps run in the background

	Forgotten Feature = "Forgotten" // nobody awaits the future
	Impatient Feature = "Impatient" // the code waits with WithTimeout
	TakenBack Feature = "TakenBack" // after an error, the code undoes this step alone
	Scoped    Feature = "Scoped"
	Shielded  Feature = "Shielded"
)

// Kinds and options of steps that only Guarded cases have. These also have Fallback.
const (
	Hedge     Feature = "Hedge"     // like Fallback, but a bare timer also starts the next step
	Refunding Feature = "Refunding" // a sequence that refunds its steps by hand after an error

	TwoAtOnce  Feature = "TwoAtOnce"  // a fan-out has a limit
	Mapped     Feature = "Mapped"     // its branches are the items of a Map
	Joined     Feature = "Joined"     // the first calls of its branches are the arguments of All
	Paced      Feature = "Paced"      // the timer of a hedge is an activity that takes a while
	Apologizes Feature = "Apologizes" // after an error, the sequence sends a mail that does not matter
	Revised    Feature = "Revised"    // the fix before a rewind changes the input
	DownTwice  Feature = "DownTwice"  // the service refuses until the second repair
	Tardy      Feature = "Tardy"      // if the wait has a limit, the event comes only after a repair
	Swept      Feature = "Swept"      // the child is purged before a rewind
)

// Options of steps: what the code asks for.
const (
	Local           Feature = "Local"
	AtMostOnce      Feature = "AtMostOnce"
	Retry           Feature = "Retry"
	RetryWith       Feature = "RetryWith"
	Timeout         Feature = "Timeout"
	ScheduleToStart Feature = "ScheduleToStart"
	ScheduleToClose Feature = "ScheduleToClose"
	Within          Feature = "Within"
	Heartbeat       Feature = "Heartbeat"
	Callback        Feature = "Callback" // the activity is completed from outside
	Limited         Feature = "Limited"
	Held            Feature = "Held" // an operator holds its limiter for a while, or another run locks its entity
	Queued          Feature = "Queued"
	Locked          Feature = "Locked" // in a critical section
	Streamed        Feature = "Streamed"
	Chained         Feature = "Chained"  // the input has the result of the step before
	Dated           Feature = "Dated"    // the input has the time
	Protobuf        Feature = "Protobuf" // the result is a protobuf message
	Large           Feature = "Large"    // the state of the entity needs several rows
	Bulky           Feature = "Bulky"    // the input has a large document; parallel steps with it fill a turn
	Twice           Feature = "Twice"    // the activity calls its helper for two accounts
	Panics          Feature = "Panics"   // the first attempt panics after its effect
	Yields          Feature = "Yields"   // the activity gives its attempt back if its process stops
	Caught          Feature = "Caught"   // the program goes on after an error
	NoUndo          Feature = "NoUndo"
	LocalUndo       Feature = "LocalUndo"
	Buggy           Feature = "Buggy" // a bad release panics before the step, until it is replaced
)

// Options of steps: mistakes that need no care of the program.
const (
	Unavailable Feature = "Unavailable" // the service turns the first request away, and the error has no code
	BrokenOff   Feature = "BrokenOff"   // the same error follows the effect of the first request
	Silent      Feature = "Silent"      // the service acts on the first request and never answers, and the code sets no limit
	Fragile     Feature = "Fragile"     // in a bad release, the operation panics
	Renamed     Feature = "Renamed"     // a bad release has renamed the field of the result
	Garbled     Feature = "Garbled"     // events without data, and with another type, come before the right one
)

// Options of steps: how the service behaves.
const (
	Declined      Feature = "Declined"      // it refuses
	Down          Feature = "Down"          // it refuses until an operator repairs the order
	DeclinedLater Feature = "DeclinedLater" // it refuses all requests but the first
	Busy          Feature = "Busy"          // it turns the first request away
	AnswerLost    Feature = "AnswerLost"    // it acts on the first request, and the answer is lost
	Hangs         Feature = "Hangs"         // it acts on the first request, and never answers
	Slow          Feature = "Slow"          // it answers the first request late
	Stubborn      Feature = "Stubborn"      // it acts late, even if the attempt was canceled
	Lengthy       Feature = "Lengthy"       // the same for the first request, and later than a failover ends
	UndoFails     Feature = "UndoFails"
	UndoLost      Feature = "UndoLost" // it undoes the step, and the first answer is lost
)

// Scenes: programs whose code is fixed, and whose steps are mostly what callers do.
const (
	Chat      Feature = "Chat"      // messages to a run that ends when it is idle
	Line      Feature = "Line"      // starts with one key of a queue
	Rates     Feature = "Rates"     // releases that lower the rates of a limiter
	Feed      Feature = "Feed"      // activities that write one stream
	Ballot    Feature = "Ballot"    // a careless loop over messages of several names, with a deadline
	Transfers Feature = "Transfers" // runs that contend for locks
	Rush      Feature = "Rush"      // more calls than a limiter grants
	Billing   Feature = "Billing"   // the runs of a schedule that allows no overlap
	Payroll   Feature = "Payroll"   // a loop over a map pays wages
	// Invoices pays invoices as they come. Its cluster is restored from a backup, so a case with it has no other programs.
	Invoices Feature = "Invoices"
	// Session uses an entity that expires. All entities of the task hub do, so a case with sessions has no other programs.
	Session Feature = "Session"
	Batched Feature = "Batched" // a batch pays wages
	// Dues has activities send messages, and is started again after its retention. That is short for all runs, likewise.
	Dues Feature = "Dues"
)

// Kinds of steps in scenes.
const (
	RunAndRaise  Feature = "RunAndRaise"
	RunAndUpdate Feature = "RunAndUpdate"
	Raise        Feature = "Raise"
	Start        Feature = "Start"
	Write        Feature = "Write"
	Grant        Feature = "Grant"
	Revoke       Feature = "Revoke"
	Claim        Feature = "Claim" // an update with a check
)

// Options of steps in scenes. A client sends a step, unless it names another sender.
const (
	ByParent Feature = "ByParent"
	ByEntity Feature = "ByEntity"
	ByOutbox Feature = "ByOutbox"
	ByChild  Feature = "ByChild"  // a child with a generated ID makes the call
	AtEnd    Feature = "AtEnd"    // it is sent during the last turn; in a session, about when the entity expires
	AfterEnd Feature = "AfterEnd" // it is sent when the earlier runs have ended, or the entity has expired
	Repeated Feature = "Repeated" // it has a message ID, and is sent again at once and after the end
	TakenID  Feature = "TakenID"  // the start fails, because its ID is taken
	Aside    Feature = "Aside"    // the run waits in WithoutPlace
	Urgent   Feature = "Urgent"   // the run has a higher priority
	Deadline Feature = "Deadline" // the code waits with WithTimeout
	Resumes  Feature = "Resumes"  // the activity keeps its items at heartbeats
	Timed    Feature = "Timed"    // it has a start time
	Blank    Feature = "Blank"    // an event without data comes before it
	Queried  Feature = "Queried"  // queries begin in the turn that ends or continues the chat after it
	Stalled  Feature = "Stalled"  // a Stall begins before it
	Purged   Feature = "Purged"   // its run is purged at the end; in a chat, the run before it
)

// Options of the times of a schedule: what its operator does just after one.
const (
	Mended     Feature = "Mended"     // rewinds the runs that have failed
	Backfilled Feature = "Backfilled" // asks for a time from before the schedule
	Early      Feature = "Early"      // does that just before it instead
)

// Options of whole scenes. A scene can also have a sender for all steps, and a chat can be Queued, or Continue.
const (
	Lingers        Feature = "Lingers" // the last turn is slow before it looks for events
	Tidies         Feature = "Tidies"  // it is slow after it has found none
	Saves          Feature = "Saves"   // the chat ends with a remote step, and does not look for messages; not with OldRules
	Polls          Feature = "Polls"   // the code asks a future whether it is done, instead of TryReceive
	CancelOldest   Feature = "CancelOldest"
	CancelAside    Feature = "CancelAside" // CancelOldest, also for runs that are Aside
	Belated        Feature = "Belated"     // the repairs come when all runs have ended
	RefuseWhenFull Feature = "RefuseWhenFull"
	TwoPlaces      Feature = "TwoPlaces"
	Frees          Feature = "Frees"    // the queue has FreeWhileWaiting, and a run that is Aside waits for an event instead
	Declared       Feature = "Declared" // the orchestrator declares the queue, and most senders do not know that
	Untidy         Feature = "Untidy"   // the loop does not cancel the waits that have lost
	Racing         Feature = "Racing"   // it uses Race instead of First
	Bursts         Feature = "Bursts"
	CatchesUp      Feature = "CatchesUp" // the schedule runs all missed times
	Accrues        Feature = "Accrues"   // each run bills the time since the last result, so nobody allows repeats
	Listed         Feature = "Listed"    // the input of the payroll has its payees
	Resorts        Feature = "Resorts"   // the payroll is sorted, and release 2 reverses the order
	RelayDies      Feature = "RelayDies" // while it delivers the first rows
)

// Fates, which strike at a [Moment] of a step.
const (
	Crash       Feature = "Crash"     // of the node or worker that runs the code
	CrashNode   Feature = "CrashNode" // of any node
	Blackout    Feature = "Blackout"  // all nodes crash
	Isolate     Feature = "Isolate"   // a node is cut off from the others
	CutOff      Feature = "CutOff"    // the node or worker that runs the code is cut off for longer than any call takes
	Stop        Feature = "Stop"      // a planned restart of the node or worker that runs the code
	Rolling     Feature = "Rolling"   // a planned restart of all nodes
	CodecFails  Feature = "CodecFails"
	CodecOutage Feature = "CodecOutage" // for a while, with errors that are marked as transient
	Cancel      Feature = "Cancel"
	Terminate   Feature = "Terminate"
	Suspend     Feature = "Suspend"
	Stall       Feature = "Stall" // a suspension that outlasts the time limits, while messages pile up
	Read        Feature = "Read"  // callers read the entity
)

// Repairs: what an operator does when the program has ended.
const (
	Rewind     Feature = "Rewind"
	RewindRedo Feature = "RewindRedo" // undone steps run again
	RewindKeep Feature = "RewindKeep" // the operator answers for undone steps
	RewindFrom Feature = "RewindFrom" // a redo from a failed step or an expired wait that the operator chooses
	Restart    Feature = "Restart"
	Fork       Feature = "Fork"
	ForkRedo   Feature = "ForkRedo"
)

// Repairs that name any step of a run with any status. Only cases with Reruns have them.
const (
	Rerun            Feature = "Rerun"      // by its name, which also reaches into children, or else by its number
	RerunFirst       Feature = "RerunFirst" // the first call of a name
	RerunLast        Feature = "RerunLast"
	RerunWithParents Feature = "RerunWithParents" // the rewind is sent to a child
	RerunChild       Feature = "RerunChild"       // the same, without its parents
	Interrupt        Feature = "Interrupt"        // a Rerun that does not wait for the end
)

// Settings of a cluster.
const (
	Workers  Feature = "Workers"  // Go workers have the code
	Replays  Feature = "Replays"  // nodes keep no execution in memory
	FarApart Feature = "FarApart" // messages between nodes are slow, so more happens during a commit
	Crowded  Feature = "Crowded"  // attempts wait for slots, and their queues move to the disk
	Canary   Feature = "Canary"   // with Workers, and unless a release is bad: release 2 gets half of the runs

	Attachments Feature = "Attachments" // the inputs of most activities are large values, and logs are short, so that files are swept
	Ambush      Feature = "Ambush"      // nodes crash between the write of a value and its entry
	LostDisk    Feature = "LostDisk"    // the first of these loses its disk
)

// Settings for rewinds.
const (
	Guarded   Feature = "Guarded"   // most programs handle failures by hand, fail, and rely on the guard of their rewinds
	Reruns    Feature = "Reruns"    // each program is rewound from any step; a restart or a fork gets no flag, unless the operator Overrules
	OwnNames  Feature = "OwnNames"  // the activities of a program differ in their names, so a decision is for one step
	ReadsCode Feature = "ReadsCode" // the operator ignores apologies, and lets steps run that nothing has replaced
	Foresees  Feature = "Foresees"  // the operator gives decisions with the rewind
	RollsBack Feature = "RollsBack" // the operator takes back a fix that has changed an input
	Overrules Feature = "Overrules" // the operator allows a rewind to repeat steps with AtMostOnce, or to take a cancellation back
)

// Settings that say which rules apply. A case without them has careful programs under today's rules.
const (
	OldRules Feature = "OldRules" // runs begin under the old rules, which stored runs may have
	Upgrade  Feature = "Upgrade"  // with OldRules: a deployment gives today's rules to the runs that begin after it
	Careless Feature = "Careless" // the programs rely on the four rules
)

// styles are taken in turns by consecutive seeds.
var styles = []features{nil, {Careless}, {OldRules}, {Careless}, {OldRules, Upgrade}, {Careless}, nil, {Careless}}

// role says where a feature stands in a case.
type role int

const (
	asLeaf role = iota
	asBlock
	asOption
	asFate
	asRepair
	asSetting
	asScene
	inScene
	inFullTurn
	asStyle
)

type features = []Feature

var (
	services   = features{Charge, Debit, Mail}
	activities = features{Charge, Debit, Mail, Check}
	retriable  = features{Charge, Debit, Mail, Check, Child}
	operations = features{Book, Award}
	futures    = features{Charge, Debit, Mail, Check, Book, Award, Child, Sleep, Event}
	// attemptLimits give an attempt up, whatever its function returns later.
	attemptLimits = features{Timeout, Hangs, ScheduleToStart, ScheduleToClose, Heartbeat}
	// badInRelease go wrong until the bad release is replaced.
	badInRelease = features{Buggy, Fragile, Renamed, Resorts}
	// exclusive scenes have a case of their own.
	exclusive = features{Session, Invoices, Dues}
	// leaving go on while work of theirs still runs.
	leaving = features{Hasty, FanIn, Select, Handler, Background, Forgotten, Hedge}
	// mended are in most Guarded cases.
	mended = features{Rewind, RewindRedo, RewindFrom, Fallback, Parallel}
	// reruns are the repairs of a case with Reruns, and aroundReruns what it often has.
	reruns       = features{Rerun, Interrupt, RerunWithParents, RerunFirst, RerunLast, RerunChild}
	aroundReruns = features{Restart, Fork, Event, Update, Child, Parallel, Book, Chained, NoUndo, Slow, Crash, CrashNode, Cancel, Terminate}
	// frequent are options of many steps there, the first ones of most.
	frequent = features{NoUndo, Caught, Down, Slow, Stubborn, Within, AnswerLost, RetryWith, Chained}
)

// catalog has all features. Simple ones come first, because a case shrinks towards them.
var catalog = []struct {
	role     role
	percent  int // of the seeds that switch each feature on
	all      features
	on       features // the kinds of steps that take the option; nil: all
	without  features // options that rule it out
	careless bool     // only careless programs have them
	guarded  bool     // only Guarded cases have them
}{
	{role: asLeaf, percent: 100, all: features{Charge}},
	{role: asLeaf, percent: 35, all: features{Fail, Check, Debit}},
	{role: asLeaf, percent: 18, all: features{Sleep, Mail, Book, Award, Peek, Signal, Event, Update, Continue}},
	{role: asBlock, percent: 40, all: features{Sequence, Parallel, Child}},
	{role: asBlock, percent: 20, all: features{Saga, Race}},

	{role: asOption, percent: 45, all: features{Local}, on: activities},
	{role: asOption, percent: 25, all: features{Retry, Timeout}, on: retriable},
	{role: asOption, percent: 25, all: features{RetryWith}, on: retriable, without: features{Retry}},
	{role: asOption, percent: 15, all: features{AtMostOnce, ScheduleToStart, ScheduleToClose, Heartbeat, Held}, on: activities, without: features{Local}},
	{role: asOption, percent: 15, all: features{Limited}, on: activities, without: features{Local, Held}},
	{role: asOption, percent: 10, all: features{Yields}, on: services, without: features{Local}},
	{role: asOption, percent: 10, all: features{Callback}, on: services, without: features{Local, Protobuf, Streamed}},
	{role: asOption, percent: 20, all: features{Caught, Within}},
	{role: asOption, percent: 8, all: features{Buggy}},
	{role: asOption, percent: 25, all: features{Queued}, on: features{Child}},
	{role: asOption, percent: 20, all: features{Locked, Large}, on: operations},
	{role: asOption, percent: 15, all: features{Chained, Dated, Streamed, LocalUndo, Stubborn}, on: services},
	{role: asOption, percent: 8, all: features{Protobuf, UndoFails, UndoLost, Hangs, Panics}, on: services},
	{role: asOption, percent: 15, all: features{Twice}, on: features{Debit}},
	{role: asOption, percent: 30, all: features{NoUndo}, on: features{Charge, Debit, Mail, Book, Award, Child}},
	{role: asOption, percent: 22, all: features{Declined, Down, DeclinedLater, Busy, Slow}, on: activities},
	{role: asOption, percent: 30, all: features{AnswerLost}, on: services},

	{role: asFate, percent: 25, all: features{Crash, Cancel, Stop}},
	{role: asFate, percent: 12, all: features{CodecFails, CodecOutage, Terminate, Suspend, Read, Rolling}},
	{role: asFate, percent: 8, all: features{CrashNode, Blackout, Isolate}},
	{role: asRepair, percent: 25, all: features{Rewind, RewindRedo}},
	{role: asRepair, percent: 12, all: features{RewindKeep, Restart, Fork, ForkRedo}},
	{role: asSetting, percent: 35, all: features{Workers, Replays, FarApart}},
	{role: asSetting, percent: 15, all: features{Crowded}},

	{role: asScene, percent: 55, all: features{Chat, Line}},
	{role: asScene, percent: 25, all: features{Feed, Rates}},
	{role: inScene, percent: 100, all: features{Start, Write, Raise}},
	{role: inScene, percent: 75, all: features{RunAndRaise, RunAndUpdate, AtEnd, AfterEnd, Deadline, Resumes, Lingers, Tidies, Belated, CancelOldest}},
	{role: inScene, percent: 50, all: features{ByParent, ByEntity, ByOutbox, Repeated, TakenID, Aside, Polls, CancelAside, RefuseWhenFull}},
	{role: inScene, percent: 50, all: features{Timed, Blank, Queried, Purged, TwoPlaces, Urgent, Frees}},
	{role: inScene, percent: 25, all: features{RelayDies}},

	// These take much processor time.
	{role: asScene, percent: 5, all: features{Session}},
	{role: inFullTurn, percent: 8, all: features{Bulky}},

	{role: asSetting, percent: 40, all: features{Canary}},

	{role: asStyle, all: features{OldRules, Upgrade, Careless}},
	{role: asFate, percent: 15, all: features{Stall, CutOff}},
	{role: asOption, percent: 10, all: features{Lengthy}, on: services, without: features{Local, Stubborn}},
	{role: asScene, percent: 30, all: features{Transfers, Rush}},
	{role: inScene, percent: 100, all: features{Grant, Revoke, Claim, Stalled, Untidy, Racing, Bursts}},
	{careless: true, role: asScene, percent: 60, all: features{Ballot}},
	{careless: true, role: asLeaf, percent: 25, all: features{Silence}},
	{careless: true, role: asBlock, percent: 35, all: features{Hasty, FanIn, Select, Fallback, Handler}},
	{careless: true, role: asBlock, percent: 15, all: features{Background}},
	{careless: true, role: asOption, percent: 30, all: features{Impatient}, on: futures},
	{careless: true, role: asOption, percent: 25, all: features{Forgotten}, on: futures, without: features{Impatient}},
	{careless: true, role: asOption, percent: 25, all: features{TakenBack}, on: features{Charge, Debit, Mail, Book, Award, Child}, without: features{NoUndo}},
	{careless: true, role: asOption, percent: 25, all: features{Scoped}, without: features{Within}},
	{careless: true, role: asOption, percent: 10, all: features{Shielded}, without: features{Within, Scoped}},

	{role: asStyle, all: features{Guarded}},
	{guarded: true, role: asSetting, percent: 60, all: features{OwnNames, ReadsCode}},
	{guarded: true, role: asSetting, percent: 30, all: features{Foresees, RollsBack}},
	{guarded: true, role: asRepair, percent: 60, all: features{RewindFrom}},
	{guarded: true, role: asBlock, percent: 40, all: features{Hedge, Refunding}},
	{guarded: true, role: asOption, percent: 60, all: features{TwoAtOnce}, on: features{Parallel}},
	{guarded: true, role: asOption, percent: 50, all: features{Paced}, on: features{Hedge}},
	{guarded: true, role: asOption, percent: 30, all: features{Apologizes}},
	{guarded: true, role: asOption, percent: 35, all: features{Revised, DownTwice}, on: services},
	{guarded: true, role: asOption, percent: 40, all: features{Tardy}, on: features{Event}},
	{guarded: true, role: asOption, percent: 20, all: features{Swept}, on: features{Child}},

	{role: asScene, percent: 35, all: features{Billing}},
	{role: inScene, percent: 85, all: features{Mended, Backfilled, Early, CatchesUp, Saves, Accrues}},

	{role: asSetting, percent: 30, all: features{Overrules}},

	{role: asOption, percent: 25, all: features{Unavailable, BrokenOff}, on: services},
	{role: asOption, percent: 4, all: features{Silent}, on: services, without: features{AtMostOnce}},
	{role: asOption, percent: 8, all: features{Fragile}, on: features{Book, Signal}},
	{role: asOption, percent: 8, all: features{Renamed}, on: services, without: features{Protobuf, Callback}},
	{role: asOption, percent: 40, all: features{Garbled}, on: features{Event}},
	{role: asScene, percent: 25, all: features{Payroll}},
	{role: inScene, percent: 25, all: features{Resorts}},
	{role: asScene, percent: 5, all: features{Invoices}},
	{role: inScene, percent: 100, all: features{ByChild, Listed}},
	{role: asScene, percent: 4, all: features{Dues}},

	{role: asStyle, all: append(features{Reruns}, reruns...)},

	{guarded: true, role: asOption, percent: 80, all: features{Mapped}, on: features{Parallel}},
	{guarded: true, role: asOption, percent: 60, all: features{Joined}, on: features{Parallel}, without: features{Mapped, TwoAtOnce}},

	{role: asSetting, percent: 15, all: features{Attachments}},
	{role: asSetting, percent: 30, all: features{Ambush}},
	{role: asSetting, percent: 50, all: features{LostDisk}},

	{role: inScene, percent: 60, all: features{Declared}},
	{role: asScene, percent: 20, all: features{Batched}},
}

// sceneParts has the features of each scene. A seed switches off only those that have the role inScene.
// Earlier options are chosen more often.
var sceneParts = map[Feature]struct{ kinds, options, whole, repairs features }{
	Chat: {features{RunAndRaise, Raise, RunAndUpdate, Signal}, features{AtEnd, Repeated, Queried, Blank, AfterEnd, Purged, ByParent, ByEntity, ByOutbox, Slow, Down},
		features{Lingers, Tidies, Continue, RelayDies, Polls, Queued, ByParent, ByOutbox, Saves, Frees}, features{Rewind}},
	Line: {features{Start, RunAndRaise}, features{Stubborn, Retry, Timed, AfterEnd, Aside, Urgent, Purged, Down, TakenID, ByParent, ByEntity, ByOutbox},
		features{CancelOldest, RefuseWhenFull, TwoPlaces, Frees, RelayDies, ByParent, ByOutbox, ByEntity, CancelAside, Belated, Declared}, features{Rewind, Fork}},
	Ballot:    {features{Grant, Claim, Revoke, Claim}, features{Slow, Stubborn, Stalled, AtEnd}, features{Untidy, Racing}, nil},
	Transfers: {features{Start, Signal}, features{Slow, Within, Deadline}, nil, nil},
	Rush:      {features{Start}, features{Busy}, features{Bursts}, nil},
	Rates:     {features{Start}, features{Down, Busy, Slow}, nil, features{Rewind, Fork}},
	Billing:   {features{Start}, features{Down, Mended, Early, Backfilled, Slow, Stubborn}, features{Belated, Accrues, CatchesUp, Restart, Fork, Queued}, nil},
	Session:   {features{Book, Signal, Peek}, features{AtEnd, Timed, Locked, AfterEnd, Large}, nil, nil},
	Payroll:   {features{Charge}, features{ByChild, Local, Slow}, features{Listed, Resorts}, nil},
	Batched:   {features{Charge}, features{Slow, Down, Unavailable, BrokenOff, Stubborn}, features{ByChild}, nil},
	Invoices:  {features{Charge}, features{ByChild, Local, BrokenOff, Slow}, features{ByOutbox}, nil},
	Dues:      {features{Signal, Book, Raise}, features{BrokenOff}, nil, nil},
	Feed:      {features{Write}, features{Resumes, Slow, Deadline, Down, Busy, Timeout, Stubborn}, nil, features{Rewind}},
}

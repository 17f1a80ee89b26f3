package partition

import (
	"bytes"
	"encoding/hex"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// at is a time some seconds after the beginning of 2026.
func at(seconds float64) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(seconds * float64(time.Second)))
}

var (
	anAddress = NewAddress(7, "default", "order-1")
	anEntity  = NewAddress(7, "default", "@account@a")
	policy    = &history.RetryPolicy{MaxAttempts: 4, First: time.Second, Backoff: 2, MaxInterval: 3 * time.Second, Total: time.Minute, NonRetryable: []string{"fatal"}}
)

// stored returns rows of every table, for the golden file.
func stored() map[string][2][]byte {
	record := &Record{
		Execution: "0123456789abcdef0123456789abcdef", Name: "order.fulfil", Version: "2", Status: history.Running,
		Created: at(0), Updated: at(5), Completed: at(9), ScheduledStart: at(-1), HistoryUse: HistoryUse{Episodes: 3, Events: 9}, LastID: 4,
		OpenWork: OpenWork{Activities: 2, Timers: 1, Children: 2, Calls: 3, Sections: 1}, InboxUse: InboxUse{Stored: 1, NextMessage: 300}, Ready: true, StartArmed: true,
		Parked: Parked{Cause: Nondeterministic, Name: "order.fulfil", Version: "2", Reason: "a diff"}, Parent: &history.ParentInstance{Name: "shop.day", Instance: "day-1", Execution: "ff", TaskID: 5}, Messages: Messages{Awaits: []string{"approved", "paid"}, Buffered: 7}, Lineage: Lineage{FirstExecution: "01"}, Deadline: at(600), Entity: &Entity{LockedBy: &history.ParentInstance{Name: "shop.pay", Instance: "pay-1", Execution: "fe", TaskID: 6}, Modified: at(6), State: 2, Pieces: 3, LastState: 4, Scheduled: 5, NextSignal: 6, Listed: true},
		CustomStatus: math.MaxUint64, Tags: map[string]string{"b": "2", "a": "1"}, Trace: history.Trace{Parent: "00-1-2-01"},
	}
	limited := &Record{Execution: "ff", Name: "o", LastID: history.NoID, OpenWork: OpenWork{Activities: 3, Limited: 2}}
	waiting := &Record{Execution: "ff", Name: "@o", LastID: history.NoID, InboxUse: InboxUse{Stored: 2, StoredBytes: 70000, ScheduledBytes: 3}, Entity: &Entity{Scheduled: 1}}
	locked := &Record{Execution: "ff", Name: "@o", LastID: history.NoID, Entity: &Entity{LockedBy: record.Parent}, LockedSince: at(2)}
	before := &Record{Execution: "ff", Name: "o", LastID: history.NoID, InboxUse: InboxUse{Stored: 2, NextMessage: 1<<40 + 7, Prepended: 3}}
	canceled := &Record{Execution: "ff", Name: "o", LastID: history.NoID, Ending: Ending{CancelRequested: at(3), CancelReason: "enough"}}
	listed := &Record{Execution: "ff", Name: "o", LastID: history.NoID, Created: at(1), Completed: at(4), Listing: ListingOf(history.Suspended, true), HistoryUse: HistoryUse{Bytes: 70000}, Suspension: Suspension{Suspended: at(3), SuspendReason: "a check"}}
	waits := []history.Wait{{Kind: history.WaitsForEvent, Target: "approved"}, {Kind: history.WaitsForTimer}}
	rewound := &Record{Execution: "fe", Name: "o", LastID: history.NoID, Rewinds: Rewinds{HistoryOf: "ff"}}
	followed := &Record{Execution: "ff", Name: "o", LastID: history.NoID, Parent: &history.ParentInstance{Name: "@q", Instance: "@q@1", Execution: "fe", TaskID: 5, Operation: "ended"}}
	untaken := &Record{Execution: "ff", Name: "o", LastID: history.NoID, Messages: Messages{Buffered: 9, Untaken: []history.Untaken{{Name: "paid", Arrived: at(2), Bytes: 300}, {Name: "raise", Update: true}}}}
	skipped := &Record{Execution: "ff", Name: "o", LastID: 0, Messages: Messages{Skipped: []history.Untaken{{Name: "paid", Arrived: at(2), Bytes: 6, Skipped: "no number"}}}}
	retrying := &Record{Execution: "ff", Name: "o", LastID: 3, OpenWork: OpenWork{Retries: []history.CodeRetry{
		{Kind: history.WaitsForActivity, Name: "charge", Decision: 3, Attempt: 3, First: at(1), Due: at(9), LastFailure: "no"},
	}}}
	traced := &Record{Execution: "ff", Name: "o", LastID: history.NoID, Trace: history.Trace{Parent: "00-1-2-01", State: "a=1"}}
	activity := &Activity{Execution: record.Execution, Name: "card.charge", Version: "1", Episode: 2, Attempt: 3,
		First: at(1), NextAttempt: at(4), LastFailure: "error: no", Retry: policy, LastFailed: history.Fence{Epoch: 70000, N: 12}}
	special := *activity
	special.Options = &history.TaskOptions{HeartbeatTimeout: time.Second, ScheduleToStart: time.Minute, ScheduleToClose: time.Hour,
		AtMostOnce: true, Priority: -3, FairnessKey: "tenant", Nodes: map[string]string{"gpu": "true"}}
	special.Outside, special.OutsideDeadline, special.OutsideLimit, special.MayHaveBegun = history.Fence{Epoch: 70000, N: 13}, at(6), at(8), history.Fence{Epoch: 70000, N: 14}
	special.StartBy, special.CloseBy, special.Progress = at(7), at(9), true
	sent := &kept{Intent: history.Intent{Kind: history.KindEventSent, Target: "order-2", Name: "paid"}, Input: history.Payload(`1`)}
	item := history.ItemSpan{Stream: "news", Row: 3, From: 1, Count: 1}
	local := &kept{Intent: history.LocalIntent("pay", "ff/3"), TaskKey: "fe/2", Unclear: true}
	retried := *activity
	retried.Attempts = []history.Attempt{{Number: 2, Node: "n1", Took: time.Second, End: at(3), Error: "no", Retry: at(4)}}
	doubtful := *activity
	doubtful.MayHaveActed = true
	suspect := doubtful
	suspect.Losses = Losses{Level: 4, Ran: time.Second, Programs: []string{"p1"}, Running: 4, Since: at(5), Node: "n1"}
	progress := newMapStore()
	RecordHeartbeat(progress, anAddress, 3, &Activity{}, history.Payload(`{"n":1}`), at(1))
	s := newMapStore()
	SetAnswer(s, anAddress, ByTime, "request-1", at(3), Answer{Code: 1, Execution: record.Execution, Started: true})
	var answerKey, answer []byte
	for k, v := range s.rows {
		answerKey, answer = []byte(k), v
	}
	purges := newMapStore()
	SetAnswer(purges, NewAddress(7, "", ""), ByMinute, "request-2", at(63), Answer{Purged: 300})
	hashes := withPurge(anAddress, at(63)).rows
	hashKeys := slices.Sorted(maps.Keys(hashes))
	message := &OutboxMessage{Hub: "default", From: "day-1", FromExecution: "ff", To: "order-1", ToExecution: record.Execution, Cut: 3,
		Event: history.Event{ID: history.NoID, Time: at(2), Body: &history.ExecutionTerminated{Recurse: true}}}
	lanes := newMapStore()
	SetOutLane(lanes, 7, 9, OutLane{Next: 300})
	outLane := lanes.rows[string(laneKey(7, outward, 9))]
	SetInLane(lanes, 7, 9, InLane{Received: 70000})
	inLane := lanes.rows[string(laneKey(7, inward, 9))]
	timer := Timer{Due: at(4), Address: anAddress, Kind: RetryTimer, ID: 3}
	restoredKey, restored := RestoredRow(7, at(9))
	_, continued := Restoration{At: at(9), AnswersSince: at(2)}.Row(7)
	return map[string][2][]byte{
		"meta":        {MetaKey(7), Meta{Clock: at(1.5), Cut: 2}.Encode()},
		"counted":     {MetaKey(7), Meta{Clock: at(1.5), Counts: &Counts{Timers: 70000, Parked: [7]int64{Unbound: 2, NoRoom: 300}}}.Encode()},
		"all-listed":  {MetaKey(7), Meta{Clock: at(1.5), Listed: true}.Encode()},
		"frozen":      {MetaKey(7), Meta{Clock: at(1.5), Freeze: freeze.State{Stage: freeze.Frozen, Since: 9}, Thawed: at(1)}.Encode()},
		"listed":      {anAddress.RecordKey(), listed.Encode()},
		"rewound":     {anAddress.RecordKey(), rewound.Encode()},
		"redone":      {anAddress.RecordKey(), (&Record{Execution: "fe", Name: "o", Rewinds: Rewinds{Undone: history.RedoUndone}}).Encode()},
		"kept-local":  {keptKey(intentPrefix(anAddress, local.Intent), 3), local.encode()},
		"retrying":    {anAddress.RecordKey(), retrying.Encode()},
		"followed":    {anAddress.RecordKey(), followed.Encode()},
		"locked":      {anAddress.RecordKey(), locked.Encode()},
		"skipped":     {anAddress.RecordKey(), skipped.Encode()},
		"buffered":    {anAddress.RecordKey(), (&Record{Execution: "ff", Name: "o", Messages: Messages{Buffered: 2, BufferedBytes: 70000}}).Encode()},
		"untaken":     {anAddress.RecordKey(), untaken.Encode()},
		"in-list":     {listKey(anAddress, listed, listed.Listing), encodeWaits(waits)},
		"wait":        {waitKey(anAddress, listed, waits[0]), rows.EmptyValue},
		"ended":       {endedKey(anAddress, listed), []byte{1, 0, byte(history.Failed)}},
		"length":      {TallyKey(listKey(anAddress, listed, listed.Listing)), Tally{Rows: 300, Bytes: 70000}.Encode()},
		"waiting-for": {TallyKey(waitKey(anAddress, listed, waits[0])), Tally{Rows: 3}.Encode()},
		"states":      {statesKey(7, anAddress.Hub), Tally{Bytes: 70000}.Encode()},
		"record":      {anAddress.RecordKey(), record.Encode()},
		"before":      {anAddress.RecordKey(), before.Encode()},
		"canceled":    {anAddress.RecordKey(), canceled.Encode()},
		"limited":     {anAddress.RecordKey(), limited.Encode()},
		"traced":      {anAddress.RecordKey(), traced.Encode()},
		"waiting":     {anAddress.RecordKey(), waiting.Encode()},
		"activity":    {anAddress.ActivityKey(3), activity.Encode()},
		"special":     {anAddress.ActivityKey(3), special.Encode()},
		"retried":     {anAddress.ActivityKey(3), retried.Encode()},
		"doubtful":    {anAddress.ActivityKey(3), doubtful.Encode()},
		"suspect":     {anAddress.ActivityKey(3), suspect.Encode()},
		"progress":    {progressKey(anAddress, 3), progress.rows[string(progressKey(anAddress, 3))]},
		"history":     {rows.PieceKey(historyKey(anAddress, record.Execution, 258), 1), rows.PieceValue(2, []byte("data"))},
		"inbox":       {rows.PieceKey(inboxKey(anAddress, 259), 0), rows.PieceValue(1, []byte("data"))},
		"call":        {callKey(anAddress, 5), Call{Target: "@account@a", Operation: "withdraw"}.Encode()},
		"lock":        {sectionKey(anAddress, 6), (&Section{LockSet: []history.InstanceID{"@account@a", "@account@b"}, Acquired: 1}).Encode()},
		"entity":      {entityKey(anEntity), rows.EmptyValue},
		"state":       {rows.PieceKey(stateKey(anEntity, 2), 1), rows.PieceValue(3, []byte("data"))},
		"signal":      {rows.PieceKey(signalKey(anEntity, 3), 0), rows.PieceValue(1, history.EncodeEvents([]history.Event{event(&history.EntityOperationSignaled{Operation: "add"})}))},
		"child":       {childKey(anAddress, 5), Child{Instance: "kid", Execution: "00ff", Name: "shop.kid"}.Encode()},
		"former":      {formerChildKey(anAddress, 0), Child{Instance: "kid", Execution: "00ff", Name: "shop.kid", Ending: true}.Encode()},
		"held-child":  {childKey(anAddress, 6), Child{Instance: "kid", Execution: "01ff", Name: "shop.kid", HeldIn: 4}.Encode()},
		"outbox":      {rows.PieceKey(outboxKey(7, 9, 258), 0), rows.PieceValue(1, message.Encode())},
		"out-lane":    {laneKey(7, outward, 9), outLane},
		"in-lane":     {laneKey(7, inward, 9), inLane},
		"timer-of":    {timerOfKey(anAddress, 3), encodeDue(at(4))},
		"timer":       {timer.Key(), rows.EmptyValue},
		"grace":       {timer.Key(), rows.TimerValue(&history.AwaitedStep{TaskID: 3, Name: "ship", Child: "ship-1"})},
		"caller":      {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, Options: &history.TaskOptions{Caller: 1 << 63}}).Encode()},
		"failures":    {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 4, Failures: 3}).Encode()},
		"code-fails":  {anAddress.RecordKey(), (&Record{Execution: "ff", Name: "o", OpenWork: OpenWork{Retries: []history.CodeRetry{{Kind: history.WaitsForActivity, Attempt: 4, Failures: 3}}}}).Encode()},
		"interrupted": {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, MayHaveActed: true, Interruptions: 2}).Encode()},
		"bound-once":  {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, BoundOnce: true}).Encode()},
		"once-names":  {anAddress.RecordKey(), (&Record{Name: "order", Rewinds: Rewinds{boundOnce: []string{"charge"}}}).Encode()},
		"last-panic":  {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 2, Panic: &history.Failure{Type: "panic", Stack: "f"}}).Encode()},
		"asked":       {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, CloseBy: at(1), Canceled: true, CancelReason: "late"}).Encode()},
		"resumes":     {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, Progress: true, Resumes: true, Declared: at(1)}).Encode()},
		"restarts":    {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Restarts: []history.RestartedRun{{First: "00", Last: "ff", Created: at(1)}}}}).Encode()},
		"earlier":     {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Earlier: []Earlier{{history.EarlierExecution{ID: "ff", Version: "2", Ended: at(1), Events: 9, Bytes: 300}, "00", 3, 20, 10, []history.Untaken{{Name: "paid", More: 2}}, false}}}}).Encode()},
		"replaced":    {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Earlier: []Earlier{{history.EarlierExecution{ID: "ff", Ended: at(1), Events: 9, Bytes: 300, ReplacedBy: history.Rewind, Next: "ee", Status: history.Failed, Release: "v2"}, "ff/old", 3, 0, 0, nil, false}}}}).Encode()},
		"repeated":    {streamKey(anAddress, TableStreamWriters, "s", 1), (&streamWriter{Activity: "ask", Stored: 2, Repeated: true}).encode()},
		"unsent":      {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, WaitedIn: 7, Waits: true}).Encode()},
		"ready":       {readyKey(anAddress), rows.EmptyValue},
		"parked":      {parkedKey(anAddress, record.Parked), rows.EmptyValue},
		"panicked":    {parkedKey(anAddress, Parked{Cause: Panicked, Name: "order"}), rows.EmptyValue},
		"codec":       {parkedKey(anAddress, Parked{Cause: CodecFailed, Name: "order"}), rows.EmptyValue},
		"reason":      {anAddress.RecordKey(), (&Record{Name: "order", Parked: Parked{Nondeterministic, "order", "2", "a diff", reason.Mismatch.With("s"), "a", "b", "c.go:1"}}).Encode()},
		"looks":       {anAddress.RecordKey(), (&Record{Name: "order", Looks: Looks{Last: history.LooksFor("b"), Earlier: []string{history.LooksFor("a")}}}).Encode()},
		"sagas":       {anAddress.RecordKey(), (&Record{Name: "order", Rules: Rules{hasSaga: true, BelowSaga: true}}).Encode()},
		"untried":     {anAddress.RecordKey(), (&Record{Name: "order", OpenWork: OpenWork{UntriedIn: 7}}).Encode()},
		"strays":      {anAddress.RecordKey(), (&Record{Name: "order", OpenWork: OpenWork{strays: &history.Strays{All: []history.Stray{{Instance: "child", Age: time.Second}, {Age: time.Minute}}}}}).Encode()},
		"let-fail":    {anAddress.RecordKey(), (&Record{Name: "order", LetFail: true}).Encode()},
		"tried":       {parkedKey(anAddress, record.Parked), encodeTried([]string{"8f3a", "v2"})},
		"answer":      {answerKey, answer},
		"by-minute":   {requestKey(anAddress, TableAnswers, ByMinute, at(63), "request-1", 0), answer},
		"purges":      {requestKey(NewAddress(7, "", ""), TableAnswers, ByMinute, at(63), "request-2", 0), purges.rows[string(requestKey(NewAddress(7, "", ""), TableAnswers, ByMinute, at(63), "request-2", 0))]},
		"purged":      {purgedKey(7, history.SlotOf(anAddress.Hub, anAddress.ID)), encodeDue(at(63))},
		"generation":  {generationKey(history.Secret("secret"), anAddress), {1, 0, 0x91, 3}},
		"used-id":     {generationKey(history.Secret("secret"), anAddress), generationRow{3, mark{"default", history.Completed, 63, "order", history.DigestInput(nil, []byte("42")), true, 5, 7, 9}}.encode()},
		"chosen-id":   {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Generation: 1, Chosen: true, Input: history.DigestInput(nil, []byte("42")), ParentRun: 9}}).Encode()},
		"unread-kept": {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{keepsUnread: true}}).Encode()},
		"unread-wait": {waitKey(anAddress, &Record{Created: at(1)}, unreadWait), rows.EmptyValue},
		"ancestors":   {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Ancestors: []history.InstanceID{"top", "middle"}, FirstCreated: at(1)}}).Encode()},
		"fork-of":     {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{ForkOf: "original"}}).Encode()},
		"unread-set":  {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{unreadEvents: history.Unseen{0x0f, 0x05}}}).Encode()},
		"loss":        {append(receiptsOfDay(7, dayOf(at(2))), receiptName(anAddress, lossName("ff", EventSum(history.Secret("secret"), anAddress, "Paid", []byte("42"))))...), (&Receipt{Sent: at(2), Answer: Answer{Code: 1}, lost: 2}).encode()},
		"generations": {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{Generation: 3}}).Encode()},
		"kept-done":   {rows.PieceKey(keptProgressKey(anAddress, "fe/3"), 0), rows.PieceValue(1, (&kept{DoneKey: "fe/3"}).encode())},
		"purged-hash": {[]byte(hashKeys[0]), hashes[hashKeys[0]]},
		"hashed-slot": {[]byte(hashKeys[1]), hashes[hashKeys[1]]},
		"custom":      {rows.PieceKey(customStatusKey(anAddress), 0), rows.PieceValue(1, []byte(`"busy"`))},
		"kept":        {rows.PieceKey(keptKey(intentPrefix(anAddress, sent.Intent), 3), 0), rows.PieceValue(1, sent.encode())},
		"kept-beat":   {rows.PieceKey(keptProgressKey(anAddress, "fe/2"), 0), rows.PieceValue(1, (&kept{TaskKey: "fe/2", Outcome: []byte("3")}).encode())},
		"kept-events": {rows.PieceKey(untakenKey(anAddress), 0), rows.PieceValue(1, (&kept{Outcome: history.EncodeEvents([]history.Event{event(&history.EventRaised{Name: "a"}), event(&history.EventRaised{Name: "b"})})}).encode())},
		"releases":    {anAddress.RecordKey(), (&Record{Name: "order", Routing: Routing{Writer: 7, Caller: 8}}).Encode()},
		"ran-twice":   {anAddress.RecordKey(), (&Record{Name: "order", OpenWork: OpenWork{repeated: true}}).Encode()},
		"messages":    {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{Backlog: []history.Untaken{{Name: "a"}}, inherited: []history.Untaken{{Name: "b"}}, moreInherited: 2}, Rules: Rules{EditionUnknown: true}}).Encode()},
		"overtaken":   {anAddress.RecordKey(), (&Record{Name: "order", Rules: Rules{RanksOvertaken: true}}).Encode()},
		"pinned-tags": {anAddress.RecordKey(), (&Record{Name: "order", pinnedTags: []string{"ticket"}}).Encode()},
		"has-batch":   {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{HasBatch: true}}).Encode()},
		"edition":     {anAddress.RecordKey(), (&Record{Name: "order", Rules: Rules{Edition: 2}}).Encode()},
		"next-of-sdk": {anAddress.RecordKey(), (&Record{Name: "order", Rules: Rules{FollowsEdition: true}}).Encode()},
		"family":      {anAddress.RecordKey(), (&Record{Name: "order", Suspension: Suspension{Suspended: at(3), SuspendsChildren: true, Above: history.SuspendedAbove{By: "day-1", Reason: "a check"}}}).Encode()},
		"only-above":  {anAddress.RecordKey(), (&Record{Name: "order", Suspension: Suspension{Suspended: at(3), OnlyAbove: true, Above: history.SuspendedAbove{By: "day-1"}}}).Encode()},
		"unclear":     {anAddress.RecordKey(), (&Record{Name: "order", Rewinds: Rewinds{WasUnclear: true, FollowsUnclear: true}}).Encode()},
		"kept-for-check": {anAddress.RecordKey(), (&Record{Name: "order", checks: &checks{
			named: []history.StepToCheck{{Step: "ship", TaskID: 2, Cause: history.Unfinished}}, kept: true,
		}}).Encode()},
		"dismissed-check": {anAddress.RecordKey(), (&Record{Name: "order", checks: &checks{
			named:     []history.StepToCheck{{Step: "ship", TaskID: 2, Cause: history.OutcomeUnknown, Time: at(2), Key: "default/order-1/00ff/2"}},
			dismissed: []history.StepToCheck{{Step: "pay", TaskID: 1, Cause: history.OutcomeUnknown, Time: at(1)}},
		}}).Encode()},
		"ended-kept": {endedKey(anAddress, listed), []byte{1, 0, byte(history.Failed), 1}},
		"to-check": {anAddress.RecordKey(), (&Record{Name: "order", checks: &checks{
			earlier: []history.StepToCheck{{Step: "pay", TaskID: 1, Cause: history.OutcomeUnknown, Execution: "00ff"}, {More: 2}},
			named:   []history.StepToCheck{{Step: "ship", TaskID: 2, Cause: history.Unfinished}},
			inForce: []history.StepToCheck{{Step: "book", TaskID: 3, Cause: history.NotUndone}}, lastNamed: at(1), listedDay: dateOf(at(1)),
		}}).Encode()},
		"home":         {anAddress.RecordKey(), (&Record{Name: "order", Routing: Routing{Home: "v2"}}).Encode()},
		"outstanding":  {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{Skipped: []history.Untaken{{Name: "paid", Arrived: at(2), Skipped: "no number", Outstanding: true}}}}).Encode()},
		"taken-until":  {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{rewoundUpdates: at(1)}}).Encode()},
		"unseen":       {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{unseenUpdates: history.Unseen{0x10}}}).Encode()},
		"outbox-kept":  {rows.PieceKey(outboxKey(7, 9, 258), 0), rows.PieceValue(1, (&OutboxMessage{Hub: "default", To: "order-1", Event: event(&history.EventRaised{Name: "paid"}), KeepDropped: true}).Encode())},
		"refuses-tags": {anAddress.RecordKey(), (&Record{Name: "order", Worker: &history.WorkerState{ReadsTags: true, RefusesTags: true}}).Encode()},
		"quiet":        {anAddress.RecordKey(), (&Record{Name: "order", Rules: Rules{Quiet: true}}).Encode()},
		"call-home":    {anAddress.ActivityKey(3), (&Activity{Execution: "00ff", Name: "charge", Attempt: 1, Options: &history.TaskOptions{Home: "v2"}}).Encode()},
		"named":        {anAddress.RecordKey(), (&Record{Name: "order", Releases: ReleaseNames{Last: "v2", Others: []string{"v1"}}}).Encode()},
		"overrun":      {anAddress.RecordKey(), (&Record{Name: "order", Ending: Ending{Overrun: &history.Failure{Type: history.FailureFlooded}, DroppedEvents: 2}}).Encode()},
		"check-day":    {waitKey(anAddress, &Record{Created: at(1)}, checkWait(dateOf(at(1)))), rows.EmptyValue},
		"child-again":  {childKey(anAddress, 3), Child{Instance: "child", Execution: "00ff", Name: "pay", Unclear: "00aa"}.Encode()},
		"adopted":      {anAddress.RecordKey(), (&Record{Name: "order", Lineage: Lineage{AdoptedInFirst: true}}).Encode()},
		"unread":       {anAddress.RecordKey(), (&Record{Name: "order", Messages: Messages{unlistedUpdates: 2, Unread: 1, OldestUnread: []history.Untaken{{Name: "a", Arrived: at(1), Bytes: 2}}}}).Encode()},
		"untaken-end":  {anAddress.RecordKey(), (&Record{Name: "order", Status: history.Completed, Messages: Messages{Buffered: 1, Untaken: []history.Untaken{{Name: "a", Arrived: at(1), Bytes: 2}}}}).Encode()},
		"guarded": {anAddress.RecordKey(), (&Record{Name: "order", Rewinds: Rewinds{guard: &guard{
			choices: &history.Guard{Decisions: []history.Decision{{Choice: history.Ignore, Step: "mail"}}}, decided: true, claims: &rewind.Claims{},
			reason: "fixed", firstNew: 4, held: 3, heldAgain: 2, unsentBytes: 300, stopped: at(5),
		}}}).Encode()},
		"guarded-section": {anAddress.RecordKey(), (&Record{Name: "order", Rewinds: Rewinds{guard: &guard{choices: &history.Guard{}, staleSection: 3}}}).Encode()},
		"guarded-items":   {anAddress.RecordKey(), (&Record{Name: "order", Rewinds: Rewinds{guard: &guard{choices: &history.Guard{}, hasItems: true}}}).Encode()},
		"kept-item":       {rows.PieceKey(itemKey(anAddress, item), 0), rows.PieceValue(1, (&kept{Item: &item, Input: history.Payload(`"a"`)}).encode())},
		"kept-held": {rows.PieceKey(heldKey(anAddress, heldGroup, 3), 0), rows.PieceValue(1, (&kept{
			Mark: rewind.NewStep(history.StepChild, "pay", "p-1"),
			Held: &holding{Episode: 2, Target: "p-1", Again: true, Bytes: 300, Limit: time.Second, Due: at(6), Since: at(5)},
		}).encode())},
		"kept-child":   {rows.PieceKey(keptKey(intentPrefix(anAddress, history.Intent{Kind: history.KindSubOrchestrationInstanceCreated, Name: "pay"}), 3), 0), rows.PieceValue(1, (&kept{UnclearChild: "00aa"}).encode())},
		"kept-tries":   {rows.PieceKey(keptKey(triesPrefix(anAddress, "ff"), 3), 0), rows.PieceValue(1, (&kept{TaskKey: "fe/2"}).encode())},
		"restored":     {restoredKey, restored},
		"continued":    {restoredKey, continued},
		"awaits-since": {anAddress.RecordKey(), (&Record{Execution: "ff", Name: "o", Messages: Messages{Awaits: []string{"paid"}, namedSince: []time.Time{at(2)}}, OpenWork: OpenWork{parkedSince: at(3)}}).Encode()},
		"child-since":  {childKey(anAddress, 5), Child{Instance: "kid", Execution: "00ff", Name: "kid", Since: at(2)}.Encode()},
		"call-since":   {callKey(anAddress, 5), Call{Target: "@account@a", Operation: "withdraw", Since: at(2)}.Encode()},
		"lock-since":   {sectionKey(anAddress, 6), (&Section{LockSet: []history.InstanceID{"@account@a"}, Since: at(2)}).Encode()},
		"timer-since":  {timerOfKey(anAddress, 3), TimerRow{at(4), at(2)}.encode()},
		"declared":     declaredQueueRow(),
		"unfinished":   {rows.UnfinishedKey(7, inboxKey(anAddress, 259)), []byte{1, 0}},
	}
}

func declaredQueueRow() [2][]byte {
	s, o := memrows.Store{}, NamedOrchestrator{"default", "process"}
	SetDeclaredQueue(s, 7, o, "documents")
	return [2][]byte{o.key(7), s[string(o.key(7))]}
}

// TestGolden fixes the stored form of every row, so that a newer version can open old data.
func TestGolden(t *testing.T) {
	rows := withFailedSignalRows(stored())
	told := map[string]bool{}
	datadriven.RunTest(t, "testdata/golden.txt", func(t *testing.T, d *datadriven.TestData) string {
		row, ok := rows[d.CmdArgs[0].Key]
		if !ok {
			d.Fatalf(t, "no row %q", d.CmdArgs[0].Key)
		}
		told[d.CmdArgs[0].Key] = true
		value := row[1]
		if name := d.CmdArgs[0].Key; name == "history" || name == "inbox" {
			value = nil // this test row does not contain events
		}
		return hex.EncodeToString(row[0]) + "\n" + hex.EncodeToString(row[1]) + "\n" + Describe(row[0], value) + "\n"
	})
	for name := range rows {
		if !told[name] {
			t.Errorf("testdata/golden.txt lacks %s", name)
		}
	}
}

// TestOlderForms reads records of older versions, which lack the newest fields.
func TestOlderForms(t *testing.T) {
	unhex := func(text string) []byte {
		b, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	meta, err := DecodeMeta(unhex("010091d31886725247622f00"))
	if err != nil || meta != (Meta{Clock: at(1.5)}) {
		t.Errorf("a meta record without a cut reads as %+v, %v", meta, err)
	}
	got, err := DecodeRecord(unhex("0100dc0015d9203031323334353637383961626364656630313233343536373839616263646566ac6f726465722e66756c66696ca13200d318867251edfa0000d31886725317fff200d318867254066b1a00d318867251b25f3600030904020101cd012cc3c39402ac6f726465722e66756c66696ca132a6612064696666ff94a161a131a162a132a930302d312d322d3031"))
	if err != nil || got.Activities != 2 || got.Trace != (history.Trace{Parent: "00-1-2-01"}) || got.Children != 0 || got.Parent != nil || got.Awaits != nil {
		t.Errorf("a record without children and parent reads as %+v, %v", got, err)
	}
}

func FuzzRecord(f *testing.F) {
	for _, row := range stored() {
		f.Add(row[1])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := DecodeRecord(data); err == nil && possible(r) {
			again, err := DecodeRecord(r.Encode())
			if err != nil || !reflect.DeepEqual(r, again) {
				t.Errorf("%+v reads back as %+v, %v", r, again, err)
			}
		}
		if a, err := DecodeActivity(data); err == nil {
			again, err := DecodeActivity(a.Encode())
			if err != nil || !sameActivity(a, again) {
				t.Errorf("%+v reads back as %+v, %v", a, again, err)
			}
		}
	})
}

// possible is false for a record with values that Encode takes for unset, and may leave out.
func possible(r *Record) bool {
	return min(int64(r.Limited), r.StoredBytes, r.ScheduledBytes, r.Prepended, int64(r.HeldChildren), r.Bytes, int64(r.Kept), r.BufferedBytes) >= 0 &&
		(r.SuspendReason == "" || !r.Suspended.IsZero())
}

// sameActivity compares the stored forms, because a NaN is not equal to itself.
func sameActivity(a, b *Activity) bool { return bytes.Equal(a.Encode(), b.Encode()) }

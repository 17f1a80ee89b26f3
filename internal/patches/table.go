package patches

import "strings"

// NewestEdition is the version of the rules that a new execution records. A history without that record has the old rules.
const NewestEdition = 2

// The names of corrections.
const (
	LostRace               = "reprise.lost-race-returns-event"
	CanceledWait           = "reprise.canceled-wait-returns-event"
	WaitsForCleanup        = "reprise.canceled-group-cleans-up"
	EndsLoops              = "reprise.loop-after-cancellation-ends"
	CoroutinesEnd          = "reprise.coroutines-end-first"
	FindsErrorFields       = "reprise.errors-with-error-fields"
	TimeoutIsDeadline      = "reprise.timeout-is-deadline-exceeded"
	MustReturn             = "reprise.continuation-must-be-returned"
	UndoesAfterPanic       = "reprise.saga-undone-after-panic"
	UndoesAfterBrokenError = "reprise.saga-undone-after-broken-error"
	UndoesAfterSuccess     = "reprise.saga-undone-after-success"
	UndoesByEffect         = "reprise.saga-undone-by-effect"
	DecodesOneofs          = "reprise.decodes-oneofs"
	RefusesLargeTags       = "reprise.event-refuses-large-tags"
	DoneSeesArrival        = "reprise.done-sees-event"
	AwaitsOperations       = "reprise.canceled-operation-is-awaited"
	KnowsAllAttempts       = "reprise.error-of-all-attempts"
	LimitsAllAttempts      = "reprise.schedule-to-close-of-all-attempts"
	TimeoutEndsRetries     = "reprise.timeout-ends-retries"
	UndoesByAttempts       = "reprise.saga-undone-by-attempts"
	RefusedCallNeverBegan  = "reprise.refused-call-never-began"
	UndoRefusesSteps       = "reprise.undo-refuses-steps"
	ShieldsSectionCalls    = "reprise.shield-covers-section-calls"
	KnowsHTTPOutcome       = "reprise.outcome-of-all-http-requests"

	SelectReportsCancellation = "reprise.select-reports-cancellation"
	RefusedCallEnds           = "reprise.call-without-room-ends"
	RetriesLocalTrouble       = "reprise.local-trouble-is-retried"
	DoubtsServerErrors        = "reprise.http-server-error-may-have-acted"
	CarriedIsNoHistory        = "reprise.carried-is-no-history"
	RefusesUnknownTags        = "reprise.unknown-tag-is-refused"
	AwaitsRequests            = "reprise.undo-waits-for-requests"
	ServesInBackground        = "reprise.background-finishes-message"
)

// The names of markers, or their beginnings.
const (
	Edition        = "reprise.edition: "
	RefusedUpdate  = "reprise.refused-update: "
	StartsAndSends = "reprise.start-and-send"
	NotRecorded    = "reprise.not-recorded"
	RefusedStart   = "reprise.refused-start: "
	Overrun        = "reprise.overrun: "
	RefusedByRates = "reprise.refused-by-rates: "
	LocalBegins    = "reprise.local-begins: "
	LooksFor       = "reprise.looks-for: "
	TurnFull       = "reprise.turn-full: "
	Skipped        = "reprise.skipped-"
	CodecError     = "reprise.codec-error"
	DefaultVersion = "reprise.default-version"
	RequestKey     = "reprise.request-key: "
	RefusedResult  = "reprise.refused-result: "
	DroppedFields  = "reprise.dropped-fields: "
)

// Row describes a correction or a marker.
type Row struct {
	// Level is the format level that a cluster needs to record it; 0: any.
	Level int
	// Edition is the first version of the rules that has the correction without a record; 0: every execution records it.
	Edition int
	// About says what happened without the correction, or what the marker means.
	About string
}

// NameOf returns the name under which [Table] has a recorded patch, or "" if the patch is a user's.
func NameOf(patch string) (name string) {
	for known := range Table {
		if len(known) > len(name) && strings.HasPrefix(patch, known) {
			name = known
		}
	}
	return name
}

// Table has all names.
var Table = map[string]Row{
	LostRace:               {0, 2, "a message whose wait had lost a race was lost"},
	CanceledWait:           {0, 2, "a message whose wait was canceled was lost"},
	WaitsForCleanup:        {0, 2, "WaitGroup.Wait did not wait for canceled coroutines"},
	EndsLoops:              {0, 2, "a loop that ignored its cancellation never ended"},
	CoroutinesEnd:          {0, 2, "coroutines could not clean up after the orchestrator had returned"},
	FindsErrorFields:       {0, 2, "errors.As did not find an error with a field of type error"},
	TimeoutIsDeadline:      {0, 2, "a timeout was not context.DeadlineExceeded"},
	MustReturn:             {0, 2, "an orchestrator completed if it dropped the error of ContinueAsNew"},
	UndoesAfterPanic:       {0, 2, "a saga undid nothing after a panic that it could not recover"},
	UndoesAfterBrokenError: {0, 2, "a saga undid nothing if Unwrap or As of the error panicked"},
	UndoesAfterSuccess:     {0, 2, "a saga undid nothing if the run failed after its function had succeeded"},
	UndoesByEffect:         {0, 2, "a saga skipped a step whose output was lost, and undid a failed operation"},
	DecodesOneofs:          {0, 2, "a protobuf oneof could not be decoded"},
	RefusesLargeTags:       {0, 0, "an event whose inherited tags were too large was sent without them"},
	DoneSeesArrival:        {0, 2, "Future.Done missed an event that had arrived"},
	AwaitsOperations:       {0, 2, "the outcome of a canceled operation was dropped, so a saga undid one that had failed"},
	KnowsAllAttempts:       {0, 2, "the error of the last attempt hid that an earlier one may have acted"},
	LimitsAllAttempts:      {0, 2, "each attempt of RetryWith had the whole ScheduleToClose"},
	TimeoutEndsRetries:     {0, 2, "RetryWith could repeat an attempt of AtMostOnce that had timed out"},
	UndoesByAttempts:       {0, 2, "a saga looked only at the last error of a step, and undid one that never began"},
	RefusedCallNeverBegan:  {0, 2, "a call that a cancellation had refused lacked ErrNotBegun"},
	UndoRefusesSteps:       {0, 2, "a step that began while its saga was undone stayed in force"},
	ShieldsSectionCalls:    {0, 2, "Shielded inside a critical section did not shield Do"},
	KnowsHTTPOutcome:       {0, 2, "the end of a durable HTTP call hid that the server may have acted"},

	SelectReportsCancellation: {8, 0, "Select returned the index of a canceled future as if that had won"},
	RefusedCallEnds:           {8, 0, "a call for which the turn had no room never ended, so its saga undid nothing"},
	RetriesLocalTrouble:       {8, 0, "any error of a local activity without a policy was final"},
	DoubtsServerErrors:        {8, 0, "a durable HTTP call took a status such as 500 for proof that the server had done nothing"},
	CarriedIsNoHistory:        {8, 0, "ShouldContinueAsNew was true although the next execution would begin with most of the history"},
	RefusesUnknownTags:        {8, 0, "a tag that looked like a setting, and was none, had no effect"},
	AwaitsRequests:            {8, 0, "an undo could overtake a request that its step had given up on"},
	ServesInBackground:        {8, 0, "the end of a block cut off the work on a message in the background, and did not name it"},

	Edition:        {0, 0, "the execution has today's rules; their version follows"},
	RefusedUpdate:  {0, 0, "the check has refused an update that had waited; its number follows"},
	StartsAndSends: {0, 0, "the first StartAndSend follows"},
	NotRecorded:    {0, 0, "Recorded has said false for the step that follows"},
	RefusedStart:   {0, 0, "the turn had no room for a step; the reason follows"},
	Overrun:        {0, 0, "the run has exceeded a limit of events or streams; its failure follows"},
	RefusedByRates: {0, 0, "the rates of a limiter did not allow a call; the reason follows"},
	LocalBegins:    {0, 0, "the episode ends before a local activity; its name follows"},
	LooksFor:       {0, 0, "the episode ends to fetch events; their name follows"},
	TurnFull:       {0, 0, "the episode has no room for the next step; its name follows"},
	Skipped:        {0, 0, "a wait has skipped a message; its number and the reason follow"},
	CodecError:     {0, 0, "the codec has failed; package codecs has the forms"},
	DefaultVersion: {0, 0, "the run continues with the default version, the queue or the tags of its orchestrator"},
	RequestKey:     {8, 0, "the idempotency key of a durable HTTP call follows"},
	RefusedResult:  {8, 0, "a result from outside did not fit; its task and the reason follow"},
	DroppedFields:  {8, 0, "the code has read a message or a result without some of its fields; their digests follow"},
}

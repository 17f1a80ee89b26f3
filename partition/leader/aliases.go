package leader

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/contract"
)

// The names of packages api and contract, for code that has not been changed to use those packages.

type (
	ActivityResult       = contract.ActivityResult
	ActivityTask         = contract.ActivityTask
	AttemptID            = contract.AttemptID
	CallRequest          = api.CallRequest
	CancelRequest        = api.CancelRequest
	ChangeLimiterRequest = api.ChangeLimiterRequest
	ChangeQueueRequest   = api.ChangeQueueRequest
	CodeAnswer           = api.CodeAnswer
	CompleteRequest      = api.CompleteRequest
	CountAnswer          = api.CountAnswer
	CountRequest         = api.CountRequest
	DismissRequest       = api.DismissRequest
	EmptyRequest         = api.EmptyRequest
	EndedInstance        = api.EndedInstance
	EndedPage            = api.EndedPage
	EndedRequest         = api.EndedRequest
	EntitiesPage         = api.EntitiesPage
	EntitiesRequest      = api.EntitiesRequest
	Entity               = api.Entity
	EntityRequest        = contract.EntityRequest
	EntityStatusRequest  = api.EntityStatusRequest
	EpisodeRequest       = contract.EpisodeRequest
	ExecutionKey         = contract.ExecutionKey
	ExpiredError         = api.ExpiredError
	FailedSignalsPage    = api.FailedSignalsPage
	FailedSignalsRequest = api.FailedSignalsRequest
	Forecast             = api.Forecast
	ForecastRequest      = api.ForecastRequest
	ForkRequest          = api.ForkRequest
	FreezeAnswer         = api.FreezeAnswer
	FreezeRequest        = api.FreezeRequest
	Heartbeat            = contract.Heartbeat
	HeartbeatRequest     = api.HeartbeatRequest
	HistoryPage          = api.HistoryPage
	HistoryRequest       = api.HistoryRequest
	HubCount             = api.HubCount
	HubCountsRequest     = api.HubCountsRequest
	Inquiry              = contract.Inquiry
	Instance             = api.Instance
	InstanceRef          = api.InstanceRef
	InstancesPage        = api.InstancesPage
	InstancesRequest     = api.InstancesRequest
	LetFailRequest       = api.LetFailRequest
	LimitError           = api.LimitError
	LimiterRequest       = api.LimiterRequest
	LimitersRequest      = api.LimitersRequest
	LinesRequest         = api.LinesRequest
	OriginRequest        = api.OriginRequest
	OverloadError        = api.OverloadError
	PendingActivity      = api.PendingActivity
	PositionAnswer       = api.PositionAnswer
	PositionRequest      = api.PositionRequest
	PurgeRequest         = api.PurgeRequest
	QueryAnswer          = api.QueryAnswer
	QueryRequest         = api.QueryRequest
	QueueRequest         = api.QueueRequest
	QueuesPage           = api.QueuesPage
	QueuesRequest        = api.QueuesRequest
	RaiseRequest         = api.RaiseRequest
	ReleasesRequest      = api.ReleasesRequest
	RequestIdentity      = api.RequestIdentity
	ResolveRequest       = api.ResolveRequest
	ResumeRequest        = api.ResumeRequest
	RetryNowRequest      = api.RetryNowRequest
	ReuseAction          = api.ReuseAction
	ReusePolicy          = api.ReusePolicy
	RewindFindings       = api.RewindFindings
	RewindRequest        = api.RewindRequest
	Run                  = api.Run
	SampleRequest        = api.SampleRequest
	Seen                 = api.Seen
	SendAnswer           = api.SendAnswer
	SendRequest          = api.SendRequest
	SentStartsAnswer     = api.SentStartsAnswer
	SentStartsRequest    = api.SentStartsRequest
	SignalRequest        = api.SignalRequest
	StartAnswer          = api.StartAnswer
	StartRequest         = api.StartRequest
	StatusRequest        = api.StatusRequest
	StreamPage           = api.StreamPage
	StreamRequest        = api.StreamRequest
	StreamsRequest       = api.StreamsRequest
	SuspendRequest       = api.SuspendRequest
	TerminateRequest     = api.TerminateRequest
	TimelineRequest      = api.TimelineRequest
	UpdateReply          = api.UpdateReply
	UpdateRequest        = api.UpdateRequest
	WaitRequest          = api.WaitRequest
	WatchAnswer          = api.WatchAnswer
	WatchRequest         = api.WatchRequest
	WriteRequest         = api.WriteRequest
	WriteVerdict         = contract.WriteVerdict
	Writes               = contract.Writes
)

var (
	DefaultReuse         = api.DefaultReuse
	ErrAlreadyRan        = api.ErrAlreadyRan
	ErrCodec             = contract.ErrCodec
	ErrCursor            = api.ErrCursor
	ErrEnded             = api.ErrEnded
	ErrEndsProcess       = contract.ErrEndsProcess
	ErrExists            = api.ErrExists
	ErrFrozen            = api.ErrFrozen
	ErrFull              = api.ErrFull
	ErrHubLimit          = api.ErrHubLimit
	ErrIndex             = api.ErrIndex
	ErrInvalid           = api.ErrInvalid
	ErrMismatch          = contract.ErrMismatch
	ErrNoHandler         = contract.ErrNoHandler
	ErrNoLocal           = contract.ErrNoLocal
	ErrNoMemory          = contract.ErrNoMemory
	ErrNoQueue           = api.ErrNoQueue
	ErrNoSpace           = api.ErrNoSpace
	ErrNotEnded          = api.ErrNotEnded
	ErrNotForkable       = api.ErrNotForkable
	ErrNotFound          = api.ErrNotFound
	ErrNotLeading        = api.ErrNotLeading
	ErrNotRewindable     = api.ErrNotRewindable
	ErrOtherInput        = api.ErrOtherInput
	ErrOtherOrchestrator = api.ErrOtherOrchestrator
	ErrOverloaded        = api.ErrOverloaded
	ErrPanicked          = contract.ErrPanicked
	ErrPaused            = api.ErrPaused
	ErrQueueFull         = api.ErrQueueFull
	ErrReplaced          = api.ErrReplaced
	ErrRequestExpired    = api.ErrRequestExpired
	ErrRetired           = api.ErrRetired
	ErrStale             = api.ErrStale
	ErrSuspect           = contract.ErrSuspect
	ErrSuspendedAbove    = api.ErrSuspendedAbove
	ErrTooLarge          = api.ErrTooLarge
	ErrUnbound           = contract.ErrUnbound
	ErrWithheld          = contract.ErrWithheld
	QueueOwnerRef        = api.QueueOwnerRef
	RewoundWithParent    = api.RewoundWithParent
)

const (
	AnswerGrace   = api.AnswerGrace
	KeepExisting  = api.ReuseKeep
	Refuse        = api.ReuseRefuse
	Replace       = api.ReuseReplace
	WriteAgain    = contract.WriteAgain
	WriteFull     = contract.WriteFull
	WriteStored   = contract.WriteStored
	WriteUnwanted = contract.WriteUnwanted
)

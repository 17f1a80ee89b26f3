package api

// The keys of the gRPC metadata that a caller can send besides "taskhub". The first four are also HTTP headers.
const (
	// RequestIDKey and RequestTimeKey have a [RequestIdentity]. Its time is in nanoseconds since 1970.
	RequestIDKey   = "reprise-request-id"
	RequestTimeKey = "reprise-request-time"
	// RunKey has the [Run] that the caller means.
	RunKey = "reprise-execution"
	// DispensableKey lets a busy node refuse a read first.
	DispensableKey = "reprise-dispensable"
	// NoPayloadsKey asks for an answer without payloads; see [Omission].
	NoPayloadsKey = "reprise-no-payloads"
	// ByActivityKey sets [RequestIdentity].ByActivity.
	ByActivityKey = "reprise-by-activity"
	// ClusterKey has the ID of a cluster. Any other one refuses a message, or a call with a receipt.
	ClusterKey = "reprise-cluster"
	// LeaderTimeoutKey says how long a node looks for the leader of a partition that has none, such as "10s".
	LeaderTimeoutKey = "reprise-leader-timeout"
)

// HistoryKey is in the header of the answer with a history, and names its execution.
const HistoryKey = "reprise-history-of-bin"

// The keys in the trailer of a call that has failed.
const (
	// ErrorKey has the [Code], unless the gRPC status tells it alone.
	ErrorKey = "reprise-error"
	// RetryAfterKey has [Error].RetryAfter, such as "200ms".
	RetryAfterKey = "reprise-retry-after"
	// PartitionTimeKey has [ExpiredError].Clock, in nanoseconds since 1970. It is also an HTTP header.
	PartitionTimeKey = "reprise-partition-time"
	// OverloadKey has [OverloadError].Reason. It is binary, because names need not be ASCII.
	OverloadKey = "reprise-overload-bin"
)

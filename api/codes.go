package api

import "slices"

// Code says in a word what kind of error a call has met. Programs decide by it; the message of an error is for people.
// A word never changes, and a node of a later release may send one that is not listed here.
type Code string

// The codes. docs/reference/error-codes.md says what each one means.
const (
	CodeAlreadyRan        Code = "already-ran"
	CodeCanceled          Code = "canceled"
	CodeCursor            Code = "cursor"
	CodeCutGone           Code = "cut-gone"
	CodeDenied            Code = "denied"
	CodeEnded             Code = "ended"
	CodeExists            Code = "exists"
	CodeFailed            Code = "failed"
	CodeFrozen            Code = "frozen"
	CodeFull              Code = "full"
	CodeIndex             Code = "index"
	CodeInternal          Code = "internal"
	CodeInvalid           Code = "invalid"
	CodeIssuerDown        Code = "issuer-down"
	CodeLimited           Code = "limited"
	CodeNoHandler         Code = "no-handler"
	CodeNoLeader          Code = "no-leader"
	CodeNoNode            Code = "no-node"
	CodeNoQueue           Code = "no-queue"
	CodeNoReply           Code = "no-reply"
	CodeNoRoute           Code = "no-route"
	CodeNoSpace           Code = "no-space"
	CodeNotEnded          Code = "not-ended"
	CodeNotFound          Code = "not-found"
	CodeNotLeading        Code = "not-leading"
	CodeNotSupported      Code = "not-supported"
	CodeOtherCluster      Code = "other-cluster"
	CodeOtherInput        Code = "other-input"
	CodeOtherOrchestrator Code = "other-orchestrator"
	CodeOverloaded        Code = "overloaded"
	CodePaused            Code = "paused"
	CodeQueueFull         Code = "queue-full"
	CodeRefused           Code = "refused"
	CodeReplaced          Code = "replaced"
	CodeReplyGone         Code = "reply-gone"
	CodeRequestExpired    Code = "request-expired"
	CodeRevoked           Code = "revoked"
	CodeShed              Code = "shed"
	CodeStale             Code = "stale"
	CodeStopping          Code = "stopping"
	CodeTimeout           Code = "timeout"
	CodeTooLarge          Code = "too-large"
	CodeUnauthenticated   Code = "unauthenticated"
	CodeUnavailable       Code = "unavailable"
	CodeUnbound           Code = "unbound"
	CodeUnconfirmed       Code = "unconfirmed"
)

// codeRow is what follows from a code.
type codeRow struct {
	code   Code
	grpc   uint32
	http   int
	traits codeTraits
}

type codeTraits uint8

const (
	isTransient codeTraits = 1 << iota // see [Code.Transient]
	passesLater                        // see [Code.Retryable]
	didNothing                         // see [Code.NothingDone]
)

// The status codes of gRPC. This package does not import it, because the leader imports this package.
const (
	grpcCanceled           = 1
	grpcInvalidArgument    = 3
	grpcDeadlineExceeded   = 4
	grpcNotFound           = 5
	grpcAlreadyExists      = 6
	grpcPermissionDenied   = 7
	grpcResourceExhausted  = 8
	grpcFailedPrecondition = 9
	grpcUnimplemented      = 12
	grpcInternal           = 13
	grpcUnavailable        = 14
	grpcUnauthenticated    = 16
)

// codeTable has a row for each code. If an error joins several errors with codes, the first row counts. So a doubt
// about the outcome stands before a refusal, which may only be that of the last try, and a special case stands before
// the general one.
var codeTable = []codeRow{
	{CodeFailed, grpcFailedPrecondition, 409, 0},
	{CodeStopping, grpcUnavailable, 503, isTransient},
	{CodeShed, grpcResourceExhausted, 503, passesLater | didNothing},
	{CodeRevoked, grpcPermissionDenied, 403, 0},
	{CodeNoLeader, grpcUnavailable, 503, isTransient},
	{CodeUnavailable, grpcUnavailable, 503, isTransient},
	{CodeNotLeading, grpcUnavailable, 503, isTransient},
	{CodeRequestExpired, grpcFailedPrecondition, 503, 0},
	{CodeIssuerDown, grpcUnavailable, 503, isTransient | didNothing},
	{CodeUnauthenticated, grpcUnauthenticated, 401, didNothing},
	{CodeDenied, grpcPermissionDenied, 403, didNothing},
	{CodeOverloaded, grpcResourceExhausted, 429, isTransient}, // see [Error.NothingDone]
	{CodeFull, grpcResourceExhausted, 429, passesLater | didNothing},
	{CodeQueueFull, grpcResourceExhausted, 429, passesLater | didNothing},
	{CodeNoQueue, grpcFailedPrecondition, 400, didNothing},
	{CodeLimited, grpcResourceExhausted, 429, passesLater | didNothing},
	{CodeNoSpace, grpcResourceExhausted, 503, passesLater | didNothing},
	{CodeOtherCluster, grpcFailedPrecondition, 409, didNothing},
	{CodePaused, grpcFailedPrecondition, 503, passesLater | didNothing},
	{CodeFrozen, grpcUnavailable, 503, passesLater | didNothing},
	{CodeOtherOrchestrator, grpcAlreadyExists, 409, didNothing},
	{CodeOtherInput, grpcAlreadyExists, 409, didNothing},
	{CodeAlreadyRan, grpcAlreadyExists, 409, didNothing},
	{CodeExists, grpcAlreadyExists, 409, didNothing},
	{CodeNotFound, grpcNotFound, 404, didNothing},
	{CodeNoNode, grpcNotFound, 404, didNothing},
	{CodeNoRoute, grpcUnimplemented, 404, didNothing},
	{CodeNotSupported, grpcUnimplemented, 501, didNothing},
	{CodeCutGone, grpcFailedPrecondition, 410, didNothing},
	{CodeRefused, grpcFailedPrecondition, 409, didNothing},
	{CodeUnconfirmed, grpcFailedPrecondition, 409, didNothing},
	{CodeCursor, grpcFailedPrecondition, 400, didNothing},
	{CodeIndex, grpcFailedPrecondition, 409, didNothing},
	{CodeStale, grpcFailedPrecondition, 410, didNothing},
	{CodeReplaced, grpcFailedPrecondition, 409, didNothing},
	{CodeNoReply, grpcFailedPrecondition, 410, 0},
	{CodeReplyGone, grpcNotFound, 410, 0},
	{CodeEnded, grpcFailedPrecondition, 410, didNothing},
	{CodeNotEnded, grpcFailedPrecondition, 409, didNothing},
	{CodeNoHandler, grpcFailedPrecondition, 400, didNothing},
	{CodeUnbound, grpcFailedPrecondition, 400, didNothing},
	{CodeTooLarge, grpcInvalidArgument, 413, didNothing},
	{CodeInvalid, grpcInvalidArgument, 400, didNothing},
	{CodeCanceled, grpcCanceled, 503, 0},
	{CodeTimeout, grpcDeadlineExceeded, 503, passesLater},
	{CodeInternal, grpcInternal, 500, 0}, // the last row, and that of unknown codes
}

// Codes returns all codes of this release.
func Codes() []Code {
	all := make([]Code, len(codeTable))
	for i, row := range codeTable {
		all[i] = row.code
	}
	return all
}

// rank returns the index of the code's row.
func (c Code) rank() int {
	if i := slices.IndexFunc(codeTable, func(row codeRow) bool { return row.code == c }); i >= 0 {
		return i
	}
	return len(codeTable) - 1
}

func (c Code) has(t codeTraits) bool { return codeTable[c.rank()].traits&t != 0 }

// Known reports whether the code is one of [Codes]. Any other one has the properties of [CodeInternal].
func (c Code) Known() bool { return codeTable[c.rank()].code == c }

// GRPCCode returns the status of a gRPC call that fails with the code, as the number of a codes.Code.
func (c Code) GRPCCode() uint32 { return codeTable[c.rank()].grpc }

// HTTPStatus returns the status of an HTTP request that fails with the code.
func (c Code) HTTPStatus() int { return codeTable[c.rank()].http }

// Transient reports whether another try in a moment, perhaps at another node, may succeed. The Go client makes such
// tries by itself.
func (c Code) Transient() bool { return c.has(isTransient) }

// Retryable reports whether the same request may succeed later. That does not make it safe to repeat a change: it
// needs a request ID, unless nothing was done.
func (c Code) Retryable() bool { return c.has(isTransient | passesLater) }

// NothingDone reports whether the code promises that the request had no effect, and will have none.
func (c Code) NothingDone() bool { return c.has(didNothing) }

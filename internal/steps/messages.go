package steps

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/quickpack"
)

// Call calls a host. It is also the form of what a host serves.
type Call func(ctx context.Context, method string, body []byte) ([]byte, error)

// The methods of a host.
const (
	MethodEpisode    = "step/episode"
	MethodQuery      = "step/query"
	MethodOperations = "step/operations"
	MethodPiece      = "step/piece"
	MethodForget     = "step/forget"
	MethodPing       = "step/ping"
)

// Methods returns all methods of a host.
func Methods() []string {
	return []string{MethodEpisode, MethodQuery, MethodOperations, MethodPiece, MethodForget, MethodPing}
}

// IsStep reports whether a method runs user code.
func IsStep(method string) bool {
	return method == MethodEpisode || method == MethodQuery || method == MethodOperations
}

// Mark names the state of a host's copy of an execution. 0: there is no copy.
type Mark uint64

// Request asks for an episode or a query.
type Request struct {
	Key      contract.ExecutionKey
	Name     string
	Version  string `msgpack:",omitempty"`
	Episodes int64

	// Mark names the copy to continue. Without one, the host replays the past: that is Past, or else the pieces
	// of Transfer.
	Mark     Mark   `msgpack:",omitempty"`
	Past     *piece `msgpack:",omitempty"`
	Transfer uint64 `msgpack:",omitempty"`
	// Rewound is set if the past has kept decisions.
	Rewound      bool `msgpack:",omitempty"`
	LetFail      bool `msgpack:",omitempty"`
	Untried      bool `msgpack:",omitempty"`
	NeedsVersion bool `msgpack:",omitempty"`
	NeedsSetup   bool `msgpack:",omitempty"`
	OnlyCheck    bool `msgpack:",omitempty"`

	NewFields *codecs.NewFields `msgpack:",omitempty"`

	// Sent names the results that Arrived leaves out. Only a Go worker gets any.
	Sent []contract.SentResult `msgpack:",omitempty"`

	Arrived  []byte `msgpack:",omitempty"`
	Fence    history.Fence
	TooLarge string           `msgpack:",omitempty"`
	Level    int              `msgpack:",omitempty"`
	Overrun  *history.Failure `msgpack:",omitempty"`
	Guarded  bool             `msgpack:",omitempty"`

	Query string          `msgpack:",omitempty"`
	Input history.Payload // nil differs from empty
}

// piece is a part of the past of an execution: first its events, then the decisions that a rewind has kept.
type piece struct {
	Transfer uint64                 `msgpack:",omitempty"`
	Number   int                    `msgpack:",omitempty"` // from 0
	Pages    [][]byte               `msgpack:",omitempty"` // each has whole episodes
	Kept     []history.KeptDecision `msgpack:",omitempty"`
	Last     bool                   `msgpack:",omitempty"`
	// Omitted has the index of an event, counted over all of Pages, and its [history.Event].Omitted, by turns.
	Omitted []int32 `msgpack:",omitempty"`
	// Head is a part of a page that is too long for a message. It belongs before the first page of a later piece.
	Head []byte `msgpack:",omitempty"`
}

// Answer answers a [Request].
type Answer struct {
	// Lacks is set if the host does not have the copy. It has run nothing.
	Lacks bool                         `msgpack:",omitempty"`
	Unfit *history.NondeterminismError `msgpack:",omitempty"`
	// LacksSent is set if it does not have all results that the request names. It has run nothing.
	LacksSent bool `msgpack:",omitempty"`
	// Unbound says why it lacks the code.
	Unbound *unbound `msgpack:",omitempty"`
	// TooLong is the size of an episode that does not fit into a message. Carries is set if it continues as new
	// with events that it has not received.
	TooLong int  `msgpack:",omitempty"`
	Carries bool `msgpack:",omitempty"`

	Mark    Mark                  `msgpack:",omitempty"`
	Episode []byte                `msgpack:",omitempty"`
	Query   *contract.QueryAnswer `msgpack:",omitempty"`
}

// forgetRequest names executions that the host need not keep.
type forgetRequest struct{ Keys []contract.ExecutionKey }

// MaxAnswerBytes is the largest episode that a host sends. With its envelopes, it fits into any message.
const MaxAnswerBytes = 62 << 20

// ask sends a request, and decodes the answer.
func ask[A any](ctx context.Context, call Call, method string, request any) (answer A, err error) {
	body, err := send(ctx, call, method, request)
	if err != nil {
		return answer, err
	}
	if err := quickpack.Unmarshal(body, &answer); err != nil {
		return answer, fmt.Errorf("decode the answer to %s: %w", method, err)
	}
	return answer, nil
}

func send(ctx context.Context, call Call, method string, request any) ([]byte, error) {
	body, err := quickpack.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", method, err)
	}
	return call(ctx, method, body)
}

// answer decodes a request, and encodes what serve makes of it.
func answer[R, A any](ctx context.Context, body []byte, serve func(context.Context, *R) (A, error)) ([]byte, error) {
	var request R
	if err := quickpack.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decode a request of type %T: %w", request, err)
	}
	a, err := serve(ctx, &request)
	if err != nil {
		return nil, err
	}
	return quickpack.Marshal(&a)
}

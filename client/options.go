package client

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"google.golang.org/grpc"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
)

// Option configures a [Client].
type Option func(*config)

type config struct {
	hub       history.TaskHub
	tls       *tls.Config   // nil: none, or files
	tlsFiles  *certs.Config // nil: none
	token     *token        // nil: none
	tokenFrom tokenFunc     // nil: none
	codec     reprise.Codec
	patience  time.Duration
	now       func() time.Time
	dial      []grpc.DialOption
	unary     bool          // dial may have options that must see each call
	givenOnly bool          // learn no addresses
	around    []Interceptor // outermost first

	activity context.Context // of [From]; nil: none
	uncount  func()          // gives back the message ID of [Client.identified]; nil: it has none

	patienceSet  bool           // by the caller
	overloadWait *time.Duration // nil: the default
}

// WithTaskHub sets the task hub, the namespace of instance IDs. The default is
// history.DefaultTaskHub.
func WithTaskHub(hub history.TaskHub) Option { return func(c *config) { c.hub = hub } }

// WithCodec sets the codec for inputs and outputs. It must be the codec of the nodes. The
// default is reprise.JSON.
func WithCodec(codec reprise.Codec) Option { return func(c *config) { c.codec = codec } }

// WithPatience sets how long the client repeats a call while no node can answer, or the
// partition has no leader. The default is 10 seconds. It does not limit how long the cluster
// may take for a call such as [Client.Wait].
func WithPatience(d time.Duration) Option {
	return func(c *config) { c.patience, c.patienceSet = d, true }
}

// WithDialer sets the function that connects to an address (host:port).
func WithDialer(dial func(ctx context.Context, addr string) (net.Conn, error)) Option {
	return func(c *config) { c.dial = append(c.dial, grpc.WithContextDialer(dial)) }
}

// WithDialOptions adds gRPC options. The client then makes a gRPC call for each request, so that
// interceptors and credentials see them all. That takes more processor time than the usual shared stream.
//
// Use [WithTLS] for TLS. With transport credentials among these options, the client cannot check other
// nodes, and calls only the addresses that [Dial] gets.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(c *config) { c.dial, c.unary = append(c.dial, opts...), true }
}

// StartOption configures the start of an orchestration.
type StartOption func(*start)

type start struct {
	id      history.InstanceID
	emptyID bool // [WithID] has set the empty ID
	version string
	tags    map[string]string
	at      time.Time
	trace   history.Trace
	timeout time.Duration
	// queue is nil without [InQueue]. queueErr is what is wrong with its declaration.
	queue    *history.QueueEntry
	queueErr error
	priority int
	// What happens if an instance has the ID; by default, the start fails.
	replaced []history.Status
	once     bool
	value    any // the input, in a typed call
}

// WithID sets the instance ID. The default is random. If a run has the ID, or has had it and was not purged by hand,
// the start fails with [ErrExists], unless [ReplaceExisting] is given; to use that run, see [StartOnce].
// The empty ID stands for a random one. With ReplaceExisting it is [ErrInvalid], because each
// repeated start would make a new instance.
func WithID(id history.InstanceID) StartOption {
	return func(s *start) { s.id, s.emptyID = id, id == "" }
}

// WithVersion sets the version of the orchestration.
func WithVersion(version string) StartOption { return func(s *start) { s.version = version } }

// WithTags sets tags of the instance.
func WithTags(tags map[string]string) StartOption { return func(s *start) { s.tags = tags } }

// WithStartAt delays the start of the code until t.
func WithStartAt(t time.Time) StartOption { return func(s *start) { s.at = t } }

// WithTimeout cancels the orchestration (see [Cancel]) if it has not ended after d. The
// cause is then reprise.ErrTimeout. The time counts from the start, or from the time of [WithStartAt].
// Continue-as-new does not extend it.
func WithTimeout(d time.Duration) StartOption { return func(s *start) { s.timeout = d } }

// WithTrace makes the orchestration a part of a trace. An invalid trace is ignored.
func WithTrace(t history.Trace) StartOption { return func(s *start) { s.trace = t } }

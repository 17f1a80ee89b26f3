package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/oidc"
)

// MaxMessageBytes is the size limit for a message that a node receives. The limit for a payload is lower.
const MaxMessageBytes = 64 << 20

// maxSentBytes is the same for one that it sends. A status has an input, an output and a custom status.
const maxSentBytes = 96 << 20

// handshakeTimeout is how long a new connection may take for the handshakes of TLS and HTTP/2, and the proof
// of the cluster between them.
const handshakeTimeout = 10 * time.Second

const (
	// connectionAge is about how long new calls can use a connection. Then clients connect again, and
	// the node checks their certificates again.
	connectionAge = time.Hour
	// silence is how long a connection may be silent before the node checks that the client is there.
	silence = time.Minute
)

// streamWorkers is how many goroutines are reused for calls. gRPC uses them in turn. With more, each idles
// so long that the garbage collector shrinks its stack.
const streamWorkers = 48

// Config configures a [Server]. The zero value serves without TLS.
type Config struct {
	// TLS enables TLS. Nil: none.
	TLS *tls.Config
	// Ready returns an error while the node is not ready. The gRPC health service uses it.
	// Nil: the node is always ready.
	Ready func(context.Context) error
	// Access decides who may do what. Nil: with [New], what the node has; with [NewFor],
	// everybody may do everything.
	Access *access.Control
	// Private makes a port without an access file demand [access.Control.OwnToken] or a certificate. It is the text that
	// tells other callers what to do. Empty: a port on loopback demands nothing.
	Private string
	// Metrics gets the metrics of the server. Nil: there are none.
	Metrics prometheus.Registerer
	// Logger gets internal errors. Nil: slog.Default.
	Logger *slog.Logger
	// NoKeepalive lets connections grow old and stay silent. It is for clients in the same process.
	NoKeepalive bool
}

// Server serves the gRPC services of a node. It is safe for concurrent use.
type Server struct {
	backend   Backend
	grpc      *grpc.Server
	metrics   *metrics
	access    *access.Control
	private   string
	shedder   shedder
	memory    memory.Budget
	codec     codec
	beyond    atomic.Bool            // programs on other machines can reach the port
	public    chan struct{}          // has an item while a request is read that needs no identity
	inflating chan struct{}          // has an item while a large compressed request is read
	methods   map[string]unaryMethod // by full name; fixed after New
	readers   sync.WaitGroup         // of streams of calls, and of reflection
	// stopping is canceled when the server stops. Then long waits end, and their clients
	// try another node.
	stopping context.Context
	stop     context.CancelFunc
}

// NewFor returns a server for any backend, such as the fake of a test.
func NewFor(b Backend, c Config) *Server {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	s := &Server{backend: b, metrics: newMetrics(), access: c.Access, private: c.Private, shedder: shedder{backend: b}, public: make(chan struct{}, 1)}
	s.memory, s.codec, s.inflating = b.MemoryBudget(), newCodec(), make(chan struct{}, 1)
	s.codec.answers = s.memory.Answers
	if c.Metrics != nil {
		c.Metrics.MustRegister(s.metrics.all()...)
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	alive := keepalive.ServerParameters{MaxConnectionAge: connectionAge, Time: silence}
	if c.NoKeepalive {
		alive = keepalive.ServerParameters{Time: math.MaxInt64} // only this value also turns TCP's own timeout off
	}
	options := []grpc.ServerOption{
		grpc.MaxRecvMsgSize(MaxMessageBytes),
		grpc.ForceServerCodecV2(s.codec),
		grpc.MaxSendMsgSize(maxSentBytes),
		// These do not grow, so that requests which nobody reads take little memory. A large request
		// gets more when the node reads it.
		grpc.StaticStreamWindowSize(windowBytes),
		grpc.StaticConnWindowSize(connectionBytes),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		// Clients with long waits check regularly whether the node is alive.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 2 * time.Second, PermitWithoutStream: true}),
		// Calls under way keep their old connection until they end: there is no time limit for that,
		// because the outcome of a long update would be lost.
		grpc.KeepaliveParams(alive),
		// Any program that reaches the port can open connections and stay silent.
		grpc.ConnectionTimeout(handshakeTimeout),
		// Reused goroutines already have large stacks. Calls beyond this number get new
		// goroutines and do not wait.
		grpc.NumStreamWorkers(streamWorkers),
		grpc.UnaryInterceptor(s.unary(c.Logger)),
		grpc.ChainStreamInterceptor(refuseUnknown, s.metrics.stream, s.stream(c.Logger)),
		grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return nil }), // refuseUnknown answers
		grpc.Creds(transportOf(b, c.TLS)),
	}
	s.grpc = grpc.NewServer(options...)
	s.methods = map[string]unaryMethod{}
	services := doorman{s, c.Logger}
	services.RegisterService(s.operationsService(), nil)
	reprisev1.RegisterCallServiceServer(services, &callService{server: s, log: c.Logger})
	durabletask.RegisterTaskHubSidecarServiceServer(services, &taskHubService{backend: b})
	reprisev1.RegisterRepriseServiceServer(services, &repriseService{backend: b})
	reprisev1.RegisterCreateServiceServer(services, flow06{backend: b})
	reprisev1.RegisterNewsServiceServer(services, &newsService{backend: b})
	reprisev1.RegisterCancelServiceServer(services, &cancelService{backend: b})
	reprisev1.RegisterListServiceServer(services, preflight06{backend: b})
	reprisev1.RegisterScheduleServiceServer(services, flow06{backend: b})
	reprisev1.RegisterQueueServiceServer(services, flow06{backend: b})
	reprisev1.RegisterStreamServiceServer(services, &streamService{server: s, backend: b})
	reprisev1.RegisterBackupServiceServer(services, &backupService{backend: b})
	reprisev1.RegisterOrchestrationServiceServer(services, &orchestrationService{server: s, backend: b})
	reprisev1.RegisterQueuedStartServiceServer(services, &queuedStartService{backend: b})
	healthgrpc.RegisterHealthServer(services, &healthService{server: s, ready: c.Ready})
	reprisev1.RegisterActivityServiceServer(services, &activityService{backend: b})
	reprisev1.RegisterWhyServiceServer(services, preflight06{backend: b})
	reprisev1.RegisterEntityServiceServer(services, &entityService{backend: b})
	reprisev1.RegisterReceiptServiceServer(services, &receiptService{plain: &taskHubService{backend: b}})
	reprisev1.RegisterMessageServiceServer(services, &messageService{backend: b})
	reprisev1.RegisterWorkerServiceServer(services, &workerService{backend: b})
	reprisev1.RegisterSignInServiceServer(services, &signInService{access: s.access})
	s.registerReflection(services)
	return s
}

// Serve accepts connections until the server stops, and then returns nil. It closes the
// listener.
func (s *Server) Serve(l net.Listener) error {
	if at, ok := l.Addr().(*net.TCPAddr); ok {
		l = s.access.Limit(l)
		if !at.IP.IsLoopback() {
			s.beyond.Store(true)
		}
	}
	if err := s.grpc.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Stop refuses new calls, and waits until those under way have ended. Long waits end with
// UNAVAILABLE. When ctx is done, Stop ends all calls at once.
func (s *Server) Stop(ctx context.Context) {
	s.stop()
	cut := context.AfterFunc(ctx, s.grpc.Stop)
	defer cut()
	s.grpc.GracefulStop()
	s.readers.Wait()
}

var errStopping = api.Errorf(api.CodeStopping, "the node is stopping; try another one")

// untilStop returns a context that also ends when the server stops.
func (s *Server) untilStop(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	unhook := context.AfterFunc(s.stopping, func() { cancel(errStopping) })
	return ctx, func(cause error) { unhook(); cancel(cause) }
}

// waits are the methods that can take long. They end when the server stops.
var waits = withOperations(func(op *api.Operation) bool { return op.Waits }, map[string]bool{
	reflectionMethod:      true,
	alphaReflectionMethod: true,

	reprisev1.CallService_StreamCalls_FullMethodName:                           true,
	durabletask.TaskHubSidecarService_GetWorkItems_FullMethodName:              true,
	reprisev1.WorkerService_Work_FullMethodName:                                true,
	reprisev1.NewsService_WatchChanges_FullMethodName:                          true,
	durabletask.TaskHubSidecarService_WaitForInstanceStart_FullMethodName:      true,
	durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName: true,
	reprisev1.OrchestrationService_ExecuteInstance_FullMethodName:              true,
	reprisev1.QueuedStartService_ExecuteQueued_FullMethodName:                  true,
	reprisev1.OrchestrationService_QueryInstance_FullMethodName:                true,
	reprisev1.OrchestrationService_UpdateInstance_FullMethodName:               true,
	reprisev1.MessageService_SendUpdate_FullMethodName:                         true,
	reprisev1.EntityService_CallEntity_FullMethodName:                          true,
	reprisev1.OrchestrationService_WatchInstance_FullMethodName:                true,
	reprisev1.StreamService_ReadStream_FullMethodName:                          true,
})

func (s *Server) unary(log *slog.Logger) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		stop := beginAnswerSoon(ctx, info.FullMethod)
		answer, trailer, err := s.doUnary(ctx, log, info.FullMethod, req, handler)
		stop()
		if trailer != nil {
			_ = grpc.SetTrailer(ctx, trailer) // fails only if the call has ended
		}
		if a, ok := answer.(operationAnswer); ok {
			answer = a.BytesValue
		}
		return answer, err
	}
}

// doUnary does a call of a unary method, whether it came alone or on a stream of calls.
func (s *Server) doUnary(ctx context.Context, log *slog.Logger, method string, req any, handler grpc.UnaryHandler) (answer any, trailer metadata.MD, err error) {
	if omitsPayloads(ctx) {
		handler = omittingHandler(handler)
	}
	s.metrics.around(method, func() error {
		answer, trailer, err = s.do(ctx, log, s.callOf(ctx, method, req), req, func(ctx context.Context) (any, error) {
			return s.shedder.do(ctx, method, func(ctx context.Context) (any, error) { return s.within(ctx, method, req, handler) })
		})
		return err
	})
	return answer, trailer, err
}

func (s *Server) stream(log *slog.Logger) grpc.StreamServerInterceptor {
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) (err error) {
		var req any
		read := refusingInvalid(stream.RecvMsg)
		if info.FullMethod == durabletask.TaskHubSidecarService_StreamInstanceHistory_FullMethodName {
			if req, stream, err = (doorman{s, log}).peekHistoryRequest(stream); err != nil {
				return err
			}
			read = stream.RecvMsg
		}
		if omitsPayloads(stream.Context()) {
			stream = omittingStream{stream}
		}
		call := s.callOf(stream.Context(), info.FullMethod, req)
		call.Long = true
		_, trailer, err := s.do(stream.Context(), log, call, nil, func(ctx context.Context) (any, error) {
			in := streamWith{stream, ctx, read}
			if permissions[info.FullMethod] == api.Everybody {
				in.read = s.readPublic(in.read)
			}
			if info.FullMethod == reflectionMethod || info.FullMethod == alphaReflectionMethod {
				in.read = s.readReflection(ctx, in.read)
			}
			return s.shedder.do(ctx, info.FullMethod, func(context.Context) (any, error) {
				return nil, s.withinStream(ctx, info.FullMethod, func() error { return handler(srv, in) })
			})
		})
		if trailer != nil {
			stream.SetTrailer(trailer)
		}
		return err
	}
}

// do does a call, if its caller may make it. The request is nil for streams.
func (s *Server) do(ctx context.Context, log *slog.Logger, call access.Call, req any, handle func(context.Context) (any, error)) (answer any, trailer metadata.MD, err error) {
	ctx = withSearchLimit(ctx)
	if st, ok := ctx.Value(streamedKey{}).(*streamed); ok {
		call.Cancel = st.cancel
	} else if call.Long && waits[call.Method] { // not for [doorman.meet], which only checks the caller
		ctx, call.Cancel = s.untilStop(ctx)
		defer call.Cancel(nil)
	}
	ctx, admission, err := s.access.Admit(ctx, call)
	if err == nil {
		if err = s.checkPlain(ctx, &call, req); err == nil {
			answer, err = handle(ctx)
		}
	} else if errors.Is(err, oidc.ErrExpired) {
		s.noteRefusedAnswer(ctx, log, call.Method, req, err)
	}
	if err != nil {
		trailer, err = toStatus(ctx, log, call.Method, err)
		err = askToWaitAgain(ctx, call.Method, err)
		s.metrics.refuse(trailer)
	}
	if admission.Recorded() {
		admission.End(resultOf(trailer, err), subjectOf(req, answer))
	} else {
		admission.End("", api.Subject{})
	}
	return answer, trailer, err
}

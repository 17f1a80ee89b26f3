//go:build long

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

// fake is a backend with function fields.
type fake struct {
	start     func(api.StartRequest) (api.StartAnswer, error)
	execute   func(context.Context, api.StartRequest) (api.Instance, error)
	terminate func(api.TerminateRequest) error
	raise     func(api.RaiseRequest) error
	cancel    func(api.CancelRequest) error
	rewind    func(api.RewindRequest) error
	complete  func(api.CompleteRequest) error
	beat      func(api.HeartbeatRequest) error
	status    func(api.StatusRequest) (api.Instance, error)
	wait      func(context.Context, api.WaitRequest) (api.Instance, error)
	history   func(api.HistoryRequest) (api.HistoryPage, error)
	describe  func() (api.Cluster, error)
	entityFake
	listFake
	newsFake
	others
}

// others has the methods that [fake] lacks. If it is empty, they panic.
type others struct{ Backend }

func (others) RefusesPlain(history.TaskHub) bool { return false }

func (*fake) MemoryBudget() memory.Budget                                { return memory.Budget{} }
func (*fake) ClusterID() string                                          { return "" }
func (*fake) CountRefusal(history.TaskHub, error)                        {}
func (*fake) AnswerRefused(context.Context, workers.Answer, error) error { return nil }

func (f *fake) StartInstance(_ context.Context, r api.StartRequest) (api.StartAnswer, error) {
	return f.start(r)
}
func (f *fake) Execute(ctx context.Context, r api.StartRequest) (api.Instance, error) {
	return f.execute(ctx, r)
}
func (f *fake) Terminate(_ context.Context, r api.TerminateRequest) error { return f.terminate(r) }
func (f *fake) Cancel(_ context.Context, r api.CancelRequest) error       { return f.cancel(r) }
func (f *fake) Raise(_ context.Context, r api.RaiseRequest) error         { return f.raise(r) }
func (f *fake) Status(_ context.Context, r api.StatusRequest) (api.Instance, error) {
	return f.status(r)
}
func (f *fake) Wait(ctx context.Context, r api.WaitRequest) (api.Instance, error) {
	return f.wait(ctx, r)
}
func (f *fake) History(_ context.Context, r api.HistoryRequest) (api.HistoryPage, error) {
	return f.history(r)
}
func (f *fake) Describe(context.Context) (api.Cluster, error) { return f.describe() }

// dial serves the backend in memory and returns the server and a connection.
func dial(t *testing.T, b Backend) (*Server, *grpc.ClientConn) {
	t.Helper()
	return dialWith(t, b, Config{Logger: slog.New(slog.DiscardHandler)})
}

func dialWith(t *testing.T, b Backend, c Config) (*Server, *grpc.ClientConn) {
	t.Helper()
	l := bufconn.Listen(1 << 20)
	return dialAt(t, b, c, l, l)
}

// dialAt serves a listener that gets its connections from memory.
func dialAt(t *testing.T, b Backend, c Config, memory *bufconn.Listener, l net.Listener) (*Server, *grpc.ClientConn) {
	t.Helper()
	s := NewFor(b, c)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return memory.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		s.Stop(t.Context())
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, conn
}

func hub(t *testing.T, b Backend) durabletask.TaskHubSidecarServiceClient {
	_, conn := dial(t, b)
	return durabletask.NewTaskHubSidecarServiceClient(conn)
}

func TestHello(t *testing.T) {
	if _, err := hub(t, &fake{}).Hello(t.Context(), &emptypb.Empty{}); err != nil {
		t.Error(err)
	}
}

var anyHex = regexp.MustCompile(`^[0-9a-f]{32}$`)

func TestStart(t *testing.T) {
	later := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	replace := durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED
	for name, c := range map[string]struct {
		req  *durabletask.CreateInstanceRequest
		md   []string
		want api.StartRequest // Execution is checked apart
	}{
		"as a JavaScript client sends it": {
			req: &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o", Input: wrapperspb.Bytes(nil), ScheduledStartTimestamp: timestamppb.New(time.Unix(0, 0))},
			want: api.StartRequest{
				Instance: api.InstanceRef{Hub: "default", ID: "i"}, Name: "o", Input: history.Payload{}, Reuse: api.ReusePolicy{}},
		},
		"with everything": {
			req: &durabletask.CreateInstanceRequest{
				InstanceId: "i", Name: "o", Version: wrapperspb.String("2"), Input: wrapperspb.Bytes([]byte("1")), ScheduledStartTimestamp: timestamppb.New(later),
				Tags: map[string]string{"a": "b"}, ParentTraceContext: &durabletask.TraceContext{TraceParent: "00", TraceState: wrapperspb.String("a=1")}, Timeout: durationpb.New(time.Hour),
				OrchestrationIdReusePolicy: &durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: []durabletask.OrchestrationStatus{replace}},
			},
			md: []string{"taskhub", "h", "reprise-request-id", "r", "reprise-request-time", "1000000000"},
			want: api.StartRequest{
				Instance: api.InstanceRef{Hub: "h", ID: "i"}, Name: "o", Version: "2", Input: history.Payload("1"), ScheduledStart: later,
				Tags: map[string]string{"a": "b"}, Trace: history.Trace{Parent: "00", State: "a=1"}, Timeout: time.Hour, Reuse: api.ReusePolicy{history.Failed: api.ReuseReplace},
				Identity: api.RequestIdentity{ID: "r", Sent: time.Unix(1, 0).UTC()},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got api.StartRequest
			c1 := hub(t, &fake{start: func(r api.StartRequest) (api.StartAnswer, error) {
				got = r
				return api.StartAnswer{Execution: r.Execution, Started: true}, nil
			}})
			answer, err := c1.StartInstance(metadata.AppendToOutgoingContext(t.Context(), c.md...), c.req)
			if err != nil {
				t.Fatal(err)
			}
			if answer.GetInstanceId() != "i" || !anyHex.MatchString(string(got.Execution)) {
				t.Errorf("instance %q, execution %q", answer.GetInstanceId(), got.Execution)
			}
			got.Execution = ""
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
		})
	}
}

func TestStartWithoutID(t *testing.T) {
	var got api.StartRequest
	answer, err := hub(t, &fake{start: func(r api.StartRequest) (api.StartAnswer, error) {
		got = r
		return api.StartAnswer{}, nil
	}}).StartInstance(t.Context(), &durabletask.CreateInstanceRequest{Name: "o"})
	if err != nil {
		t.Fatal(err)
	}
	if id := answer.GetInstanceId(); !anyHex.MatchString(id) || id != string(got.Instance.ID) {
		t.Errorf("answered %q, started %q", id, got.Instance.ID)
	}
}

func TestRefusedBeforeTheBackend(t *testing.T) {
	live := []durabletask.OrchestrationStatus{durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_RUNNING}
	ok := &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o"}
	for name, c := range map[string]struct {
		req  *durabletask.CreateInstanceRequest
		md   []string
		text string
	}{
		"slash":       {&durabletask.CreateInstanceRequest{InstanceId: "a/b", Name: "o"}, nil, "has the character"},
		"entity":      {&durabletask.CreateInstanceRequest{InstanceId: "@a", Name: "o"}, nil, "begins with @"},
		"long":        {&durabletask.CreateInstanceRequest{InstanceId: strings.Repeat("x", 257), Name: "o"}, nil, "257 bytes"},
		"no name":     {&durabletask.CreateInstanceRequest{InstanceId: "i"}, nil, "the name of the orchestration is empty"},
		"task hub":    {ok, []string{"taskhub", "a#b"}, "task hub"},
		"time":        {ok, []string{"reprise-request-id", "r", "reprise-request-time", "noon"}, "noon"},
		"request ID":  {ok, []string{"reprise-request-id", strings.Repeat("x", 200), "reprise-request-time", "1"}, "200 bytes"},
		"live, not T": {&durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o", OrchestrationIdReusePolicy: &durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: live}}, nil, "Invalid reusable statuses: cannot exclude 'Terminated' while also allowing reuse of running instances"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := hub(t, &fake{}).StartInstance(metadata.AppendToOutgoingContext(t.Context(), c.md...), c.req)
			if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %v, want %q", err, c.text)
			}
		})
	}
}

func TestReusePolicies(t *testing.T) {
	statuses := func(s ...history.Status) []durabletask.OrchestrationStatus {
		var all []durabletask.OrchestrationStatus
		for _, one := range s {
			all = append(all, durabletask.OrchestrationStatus(one))
		}
		return all
	}
	const ignore = durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_IGNORE
	const terminate = durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_TERMINATE
	for name, c := range map[string]struct {
		policy *durabletask.OrchestrationIdReusePolicy
		want   api.ReusePolicy
	}{
		"none":         {nil, api.ReusePolicy{}},
		"refuse any":   {&durabletask.OrchestrationIdReusePolicy{}, api.ReusePolicy{}},
		"replace":      {&durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statuses(history.Failed)}, api.ReusePolicy{history.Failed: api.ReuseReplace}},
		"replace live": {&durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statuses(history.Running, history.Terminated)}, api.ReusePolicy{history.Running: api.ReuseReplace, history.Terminated: api.ReuseReplace}},
		"old: ignore":  {&durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statuses(history.Running), Action: ignore}, api.ReusePolicy{history.Running: api.ReuseKeep}},
		"used": {&durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statuses(history.Failed), UsedStatus: statuses(history.Failed, history.Completed)},
			api.ReusePolicy{history.Failed: api.ReuseReplace, history.Completed: api.ReuseKeep}},
		"old: terminate": {&durabletask.OrchestrationIdReusePolicy{ReplaceableStatus: statuses(history.Running), Action: terminate}, api.ReusePolicy{history.Running: api.ReuseReplace}},
	} {
		got, err := reusePolicy(c.policy)
		if err != nil || !reflect.DeepEqual(got, c.want) || (got == nil) != (c.want == nil) {
			t.Errorf("%s: %v, %v; want %v", name, got, err, c.want)
		}
	}
	if _, err := reusePolicy(&durabletask.OrchestrationIdReusePolicy{Action: 9}); !errors.Is(err, api.ErrInvalid) {
		t.Errorf("unknown action: %v", err)
	}
}

func TestErrorsBecomeCodes(t *testing.T) {
	for _, c := range []struct {
		err    error
		code   codes.Code
		reason string
	}{
		{fmt.Errorf("x: %w", api.ErrExists), codes.AlreadyExists, "exists"},
		{api.ErrEnded, codes.FailedPrecondition, "ended"},
		{api.ErrFull, codes.ResourceExhausted, "full"},
		{api.ErrNotFound, codes.NotFound, "not-found"},
		{api.ErrNotLeading, codes.Unavailable, "not-leading"},
		{api.ErrOverloaded, codes.ResourceExhausted, "overloaded"},
		{api.ErrRequestExpired, codes.FailedPrecondition, "request-expired"},
		{fmt.Errorf("x: %w", &api.ExpiredError{Clock: time.Unix(5, 6)}), codes.FailedPrecondition, "request-expired"},
		{api.ErrTooLarge, codes.InvalidArgument, "too-large"},
		{api.ErrInvalid, codes.InvalidArgument, "invalid"},
		{fmt.Errorf("%w: %w", cluster.ErrUnavailable, api.ErrNotFound), codes.Unavailable, "unavailable"},
		{context.DeadlineExceeded, codes.DeadlineExceeded, ""},
		{errors.New("surprise"), codes.Internal, ""},
	} {
		var trailer metadata.MD
		_, err := hub(t, &fake{terminate: func(api.TerminateRequest) error { return c.err }}).
			TerminateInstance(t.Context(), &durabletask.TerminateRequest{InstanceId: "i"}, grpc.Trailer(&trailer))
		reason := strings.Join(trailer.Get("reprise-error"), "")
		if status.Code(err) != c.code || reason != c.reason {
			t.Errorf("%v: %v (%q), want %v (%q)", c.err, err, reason, c.code, c.reason)
		}
		clock := ""
		if errors.As(c.err, new(*api.ExpiredError)) {
			clock = "5000000006"
		}
		if got := strings.Join(trailer.Get("reprise-partition-time"), ""); got != clock {
			t.Errorf("%v: the partition's clock is %q, want %q", c.err, got, clock)
		}
	}
	if text := api.ErrExists.Error(); !strings.Contains(text, "orchestration instance already exists") {
		t.Errorf("a Go client's test wants another text than %q", text)
	}
}

func TestRaiseEvent(t *testing.T) {
	var got api.RaiseRequest
	c := hub(t, &fake{raise: func(r api.RaiseRequest) error { got = r; return nil }})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop", "reprise-request-id", "r1", "reprise-request-time", "5000000000")
	_, err := c.RaiseEvent(ctx, &durabletask.RaiseEventRequest{InstanceId: "i", Name: "Approved", Input: wrapperspb.Bytes([]byte(`{"ok":true}`)), RefuseEnded: true,
		ParentTraceContext: &durabletask.TraceContext{TraceParent: "00", TraceState: wrapperspb.String("a=1")}})
	want := api.RaiseRequest{
		Instance: api.InstanceRef{Hub: "shop", ID: "i"}, Name: "Approved", Data: history.Payload(`{"ok":true}`), RefuseEnded: true, Trace: history.Trace{Parent: "00", State: "a=1"},
		Identity: api.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0).UTC()},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}

func TestCancelInstance(t *testing.T) {
	var got api.CancelRequest
	answer := error(nil)
	_, conn := dial(t, &fake{cancel: func(r api.CancelRequest) error { got = r; return answer }})
	c := reprisev1.NewCancelServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop", "reprise-request-id", "r1", "reprise-request-time", "5000000000")
	_, err := c.CancelInstance(ctx, &reprisev1.CancelInstanceRequest{InstanceId: "i", Reason: "enough"})
	want := api.CancelRequest{
		Instance: api.InstanceRef{Hub: "shop", ID: "i"}, Reason: "enough", Identity: api.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0).UTC()},
	}
	if err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
	answer = api.ErrNotFound
	if _, err := c.CancelInstance(ctx, &reprisev1.CancelInstanceRequest{InstanceId: "i"}); status.Code(err) != codes.NotFound {
		t.Error(err)
	}
}

func TestUnknownInstanceDoesNotExist(t *testing.T) {
	_, conn := dial(t, &fake{
		status: func(api.StatusRequest) (api.Instance, error) { return api.Instance{}, api.ErrNotFound },
		wait: func(context.Context, api.WaitRequest) (api.Instance, error) {
			return api.Instance{}, api.ErrNotFound
		},
	})
	c := durabletask.NewTaskHubSidecarServiceClient(conn)
	req := &durabletask.GetInstanceRequest{InstanceId: "i"}
	got, err := c.GetInstance(t.Context(), req)
	waited, waitErr := c.WaitForInstanceCompletion(metadata.AppendToOutgoingContext(t.Context(), "reprise-leader-timeout", "4s"), req)
	detail, detailErr := reprisev1.NewRepriseServiceClient(conn).GetInstanceDetail(t.Context(), &reprisev1.GetInstanceDetailRequest{InstanceId: "i"})
	if err != nil || waitErr != nil || detailErr != nil || got.GetExists() || waited.GetExists() || detail.GetExists() {
		t.Errorf("%v %v, %v %v, %v %v", got, err, waited, waitErr, detail, detailErr)
	}
}

func TestPayloadsOnlyWhereAskedFor(t *testing.T) {
	c := hub(t, &fake{status: func(r api.StatusRequest) (api.Instance, error) {
		return api.Instance{Ref: r.Instance, Status: history.Failed, Input: history.Payload("1"), Output: history.Payload("2"), CustomStatus: history.Payload("3"), Failure: &history.Failure{Message: "m"}}, nil
	}})
	for _, payloads := range []bool{false, true} {
		got, err := c.GetInstance(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "i", GetInputsAndOutputs: payloads})
		if err != nil {
			t.Fatal(err)
		}
		s := got.GetOrchestrationState()
		if (s.Input != nil) != payloads || (s.Output != nil) != payloads || (s.CustomStatus != nil) != payloads || (s.FailureDetails != nil) != payloads {
			t.Errorf("payloads %v: %v", payloads, s)
		}
		if s.GetOrchestrationStatus() != durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED {
			t.Errorf("status %v", s.GetOrchestrationStatus())
		}
	}
}

// waiting returns a backend whose waits last until their context ends. The channels say when a
// wait begins and ends.
func waiting() (f *fake, began, ended chan struct{}) {
	began, ended = make(chan struct{}, 1), make(chan struct{}, 1)
	return &fake{wait: func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) {
		began <- struct{}{}
		<-ctx.Done()
		ended <- struct{}{}
		return api.Instance{}, ctx.Err()
	}}, began, ended
}

func TestCanceledWaitDropsItsWaiter(t *testing.T) {
	f, began, ended := waiting()
	c := hub(t, f)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-began; cancel() }()
	_, err := c.WaitForInstanceCompletion(ctx, &durabletask.GetInstanceRequest{InstanceId: "i"})
	if status.Code(err) != codes.Canceled {
		t.Error(err)
	}
	<-ended
}

func TestStopEndsWaits(t *testing.T) {
	f, began, _ := waiting()
	s, conn := dial(t, f)
	stopped := make(chan struct{})
	go func() { <-began; s.Stop(t.Context()); close(stopped) }()
	_, err := durabletask.NewTaskHubSidecarServiceClient(conn).WaitForInstanceStart(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "i"})
	if status.Code(err) != codes.Unavailable {
		t.Error(err)
	}
	<-stopped
}

// TestStopEndsExecutions: a server stops while a client waits for its orchestration. The client
// sends the same request to another node.
func TestStopEndsExecutions(t *testing.T) {
	began := make(chan struct{})
	f := &fake{execute: func(ctx context.Context, _ api.StartRequest) (api.Instance, error) {
		close(began)
		<-ctx.Done()
		return api.Instance{}, ctx.Err()
	}}
	s, conn := dial(t, f)
	stopped := make(chan struct{})
	go func() { <-began; s.Stop(t.Context()); close(stopped) }()
	_, err := reprisev1.NewOrchestrationServiceClient(conn).ExecuteInstance(t.Context(), &reprisev1.ExecuteInstanceRequest{
		Start: &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o"}})
	if status.Code(err) != codes.Unavailable {
		t.Error(err)
	}
	<-stopped
}

func TestHistoryStream(t *testing.T) {
	const pages, perPage = 3, 400
	f := &fake{history: func(r api.HistoryRequest) (api.HistoryPage, error) {
		if r.Instance.ID != "i" {
			return api.HistoryPage{}, api.ErrNotFound
		}
		if r.FromEpisode > 0 && r.Execution != "e" {
			return api.HistoryPage{}, errors.New("the execution changed on the way")
		}
		page := api.HistoryPage{Execution: "e", NextEpisode: r.FromEpisode + 1}
		if page.NextEpisode == pages {
			page.NextEpisode = 0
		}
		for i := range perPage {
			page.Events = append(page.Events, history.Event{ID: int32(i), Body: &history.TimerCreated{}})
		}
		page.Events = append(page.Events, history.Event{ID: perPage, Body: &history.TimerCanceled{}})
		return page, nil
	}}
	_, conn := dial(t, f)
	count := func(stream grpc.ServerStreamingClient[durabletask.HistoryChunk], err error) (n int, _ error) {
		if err != nil {
			return 0, err
		}
		for {
			chunk, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return n, nil
			}
			if err != nil {
				return n, err
			}
			if len(chunk.GetEvents()) > chunkEvents || len(chunk.GetEvents()) == 0 {
				t.Errorf("a chunk of %d events", len(chunk.GetEvents()))
			}
			n += len(chunk.GetEvents())
		}
	}
	theirs, ours := durabletask.NewTaskHubSidecarServiceClient(conn), reprisev1.NewRepriseServiceClient(conn)
	req := &durabletask.StreamInstanceHistoryRequest{InstanceId: "i"}
	if n, err := count(theirs.StreamInstanceHistory(t.Context(), req)); err != nil || n != pages*perPage {
		t.Errorf("%d events, %v; want %d: SDKs fail on events that are our own", n, err, pages*perPage)
	}
	if n, err := count(ours.StreamHistory(t.Context(), req)); err != nil || n != pages*(perPage+1) {
		t.Errorf("%d events, %v; want %d", n, err, pages*(perPage+1))
	}
	if _, err := count(theirs.StreamInstanceHistory(t.Context(), &durabletask.StreamInstanceHistoryRequest{InstanceId: "j"})); status.Code(err) != codes.NotFound {
		t.Errorf("unknown instance: %v", err)
	}
}

func TestRoutes(t *testing.T) {
	_, conn := dial(t, &fake{describe: func() (api.Cluster, error) {
		return api.Cluster{
			Nodes: []api.Node{{Name: "n1", State: api.NodeAlive, APIAddress: "a:1"}, {Name: "n2", State: api.NodeDead, APIAddress: "a:2"}},
			Partitions: []api.Partition{
				{ID: 0, Leader: "n1"},
				{ID: 1, Leader: "n1", Slots: []api.SlotRange{{First: 0, Last: 9}}},
				{ID: 2, Leader: "n2", Slots: []api.SlotRange{{First: 10, Last: 4095}}},
			},
		}, nil
	}})
	got, err := reprisev1.NewRepriseServiceClient(conn).GetRoutes(t.Context(), &reprisev1.GetRoutesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if len(got.GetAddresses()) != 1 || len(got.GetRoutes()) != 1 || got.GetRoutes()[0].GetApiAddress() != "a:1" || got.GetRoutes()[0].GetSlots()[0].GetLast() != 9 {
		t.Errorf("routes %v", got)
	}
}

// accepted counts connections.
type accepted struct {
	*bufconn.Listener
	count atomic.Int64
}

func (a *accepted) Accept() (net.Conn, error) {
	conn, err := a.Listener.Accept()
	if err == nil {
		a.count.Add(1)
	}
	return conn, err
}

// Clients connect again each hour, so an expired certificate does not work for ever. Calls under way
// do not notice.
func TestConnectionsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		l := &accepted{Listener: bufconn.Listen(1 << 20)}
		_, conn := dialAt(t, &fake{wait: func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) {
			select {
			case <-release:
				return api.Instance{Status: history.Completed}, nil
			case <-ctx.Done():
				return api.Instance{}, ctx.Err()
			}
		}}, Config{Logger: slog.New(slog.DiscardHandler)}, l.Listener, l)
		hub, waited := durabletask.NewTaskHubSidecarServiceClient(conn), make(chan error)
		go func() {
			_, err := hub.WaitForInstanceCompletion(t.Context(), &durabletask.GetInstanceRequest{InstanceId: "i"})
			waited <- err
		}()
		for _, want := range []int64{1, 2} {
			if _, err := hub.Hello(t.Context(), &emptypb.Empty{}); err != nil || l.count.Load() != want {
				t.Errorf("there were %d connections, want %d; %v", l.count.Load(), want, err)
			}
			time.Sleep(connectionAge * 5 / 4) // gRPC varies the age a little
		}
		close(release)
		if err := <-waited; err != nil {
			t.Errorf("the long call: %v", err)
		}
	})
}

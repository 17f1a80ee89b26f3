//go:build long

package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/oidc"
)

// The role of a worker allows to fetch the history of a work item, and no other history.
func TestWhoMayFetchTheHistoryOfAWorkItem(t *testing.T) {
	control, tokens := controlWithRoles(t)
	_, dial := secured(t, newAuthority(t), control, &fake{others: others{noWork{}}})
	service := durabletask.NewTaskHubSidecarServiceClient(dial(nil))
	for _, c := range []struct {
		caller  string
		forItem bool
		want    codes.Code
	}{
		{"work", true, codes.OK},
		{"work", false, codes.PermissionDenied},
		{"read", true, codes.PermissionDenied},
		{"elsewhere", true, codes.PermissionDenied},
		{"nobody", true, codes.Unauthenticated},
	} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "authorization", "Bearer "+tokens[c.caller])
		stream, err := service.StreamInstanceHistory(ctx, &durabletask.StreamInstanceHistoryRequest{InstanceId: "i", ForWorkItemProcessing: c.forItem})
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != c.want {
			t.Errorf("%s, for a work item: %v: got %v, want %v", c.caller, c.forItem, err, c.want)
		}
	}
}

// noWork is a node that has nothing for workers.
type noWork struct{ idle }

func (noWork) ConnectWorker(context.Context, workers.Hello, func(*durabletask.WorkItem) error) error {
	return nil
}

func (noWork) AnswerWorkItem(context.Context, workers.Answer) error { return nil }

func (noWork) StreamWorkItemHistory(_ context.Context, _ workers.Caller, _ history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	return send(&durabletask.HistoryChunk{})
}

// expiring serves a backend in a bubble. The token in the context expires after a minute.
func expiring(t *testing.T, b Backend, agent string) (context.Context, *grpc.ClientConn) {
	file, log := filepath.Join(t.TempDir(), "access.yaml"), slog.New(slog.DiscardHandler)
	token, hash := access.NewToken()
	rules := fmt.Sprintf(`callers: [{name: a, token: {hash: %q, expires: %s}, roles: {"*": administer}}]`, hash, time.Now().Add(time.Minute).Format(time.RFC3339))
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	control, err := access.Open(access.Config{File: file, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	memory := bufconn.Listen(1 << 20)
	dialAt(t, b, Config{Access: control, Logger: log}, memory, memory)
	conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent(agent),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return memory.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "authorization", "Bearer "+token), conn
}

// awaiting notes refused answers. Any other call of a worker would panic.
type awaiting struct {
	fake
	refused chan string
}

func (a *awaiting) AnswerRefused(_ context.Context, answer workers.Answer, refusal error) error {
	if !errors.Is(refusal, oidc.ErrExpired) {
		answer.Token = "another refusal"
	}
	if m, ok := answer.Message.(*durabletask.ActivityResponse); ok && (m.InstanceId != "a" || m.TaskId != -1) {
		answer.Token = "another task"
	}
	a.refused <- string(answer.From.Hub) + " " + answer.Token
	return nil
}

func TestAnswerWithAnExpiredTokenOnlyNamesItsItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &awaiting{refused: make(chan string, 1)}
		expired, conn := expiring(t, b, "")
		time.Sleep(2 * time.Minute) // simulated
		wrong := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "authorization", "Bearer wrong")
		const item = "item@n1"
		for method, m := range map[string]any{
			"CompleteActivityTask":        &durabletask.ActivityResponse{InstanceId: "a", TaskId: -1, Result: wrapperspb.Bytes(make([]byte, 1<<20)), CompletionToken: item},
			"CompleteEntityTask":          &durabletask.EntityBatchResult{EntityState: wrapperspb.Bytes([]byte("1")), CompletionToken: item},
			"AbandonTaskActivityWorkItem": &durabletask.AbandonActivityTaskRequest{CompletionToken: item},
			"AbandonTaskEntityWorkItem":   &durabletask.AbandonEntityTaskRequest{CompletionToken: item},
		} {
			for ctx, want := range map[context.Context]string{expired: "orders " + item, wrong: ""} {
				err, got := conn.Invoke(ctx, "/TaskHubSidecarService/"+method, m, &emptypb.Empty{}), ""
				if len(b.refused) > 0 {
					got = <-b.refused
				}
				if status.Code(err) != codes.Unauthenticated || got != want {
					t.Errorf("%s: %v; the node learned %q, want %q", method, err, got, want)
				}
			}
		}
	})
}

func TestWaitThatOutlivesItsToken(t *testing.T) {
	for agent, want := range map[string]codes.Code{"grpc-dotnet/2.67.0": codes.DeadlineExceeded, "grpc-python/1.70.0": codes.PermissionDenied} {
		synctest.Test(t, func(t *testing.T) {
			ctx, conn := expiring(t, &fake{wait: func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) {
				<-ctx.Done()
				return api.Instance{}, ctx.Err()
			}}, agent)
			for _, want := range []codes.Code{want, codes.Unauthenticated} { // the same token cannot wait again
				_, err := durabletask.NewTaskHubSidecarServiceClient(conn).WaitForInstanceCompletion(ctx, &durabletask.GetInstanceRequest{InstanceId: "a"})
				if status.Code(err) != want {
					t.Errorf("%s: %v, want %v", agent, err, want)
				}
			}
		})
	}
}

// answered passes the answers of workers on.
type answered struct {
	noWork
	answers chan workers.Answer
}

func (b answered) AnswerWorkItem(_ context.Context, a workers.Answer) error {
	b.answers <- a
	return nil
}

func TestOversizedAnswerBecomesAFailure(t *testing.T) {
	b := answered{answers: make(chan workers.Answer, 1)}
	_, conn := dial(t, &fake{others: others{b}})
	const token = "item@n1"
	large := wrapperspb.Bytes(make([]byte, MaxMessageBytes+1))
	for _, c := range []struct {
		method string
		answer proto.Message
		has    string // empty: its size in bytes
	}{
		{"CompleteActivityTask", &durabletask.ActivityResponse{InstanceId: "a", TaskId: 3, Result: large, CompletionToken: token}, ""},
		{"CompleteOrchestratorTask", &durabletask.OrchestratorResponse{InstanceId: "a", CustomStatus: large, CompletionToken: token}, ""},
		{"CompleteEntityTask", &durabletask.EntityBatchResult{EntityState: large, CompletionToken: token}, ""},
		{"CompleteEntityTask", &durabletask.EntityBatchResult{Actions: make([]*durabletask.OperationAction, maxParts+1), CompletionToken: token}, "1048577 nested"},
	} {
		if err := conn.Invoke(t.Context(), "/TaskHubSidecarService/"+c.method, c.answer, &emptypb.Empty{}); err != nil {
			t.Fatalf("%s: %v", c.method, err)
		}
		got, has := <-b.answers, cmp.Or(c.has, fmt.Sprint(proto.Size(c.answer), " bytes"))
		var failure *durabletask.TaskFailureDetails
		switch m := got.Message.(type) {
		case *durabletask.OrchestratorResponse:
			if m.InstanceId == "a" {
				failure = m.Actions[0].GetCompleteOrchestration().GetFailureDetails()
			}
		case *durabletask.ActivityResponse:
			if m.InstanceId == "a" && m.TaskId == 3 {
				failure = m.FailureDetails
			}
		case *durabletask.EntityBatchResult:
			failure = m.FailureDetails
		}
		if got.Token != token || failure.GetErrorType() != history.FailureTooLarge || !strings.Contains(failure.GetErrorMessage(), has) {
			t.Errorf("%s: the node gets %v, want a failure with %q", c.method, got, has)
		}
	}
}

// Without its token, the answer might count for another item.
func TestOversizedAnswerThatBreaksOffIsRefused(t *testing.T) {
	whole, err := proto.Marshal(&durabletask.ActivityResponse{InstanceId: "a", Result: wrapperspb.Bytes(make([]byte, 5000)), CompletionToken: "item@n1"})
	if err != nil {
		t.Fatal(err)
	}
	if err := failAnswer(&durabletask.ActivityResponse{}, bytes.NewReader(whole[:4000]), uint32(len(whole)), "too much"); err == nil {
		t.Error("it was taken")
	}
}

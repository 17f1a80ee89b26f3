//go:build long

package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
)

// Each call that changes something leaves a record, also if it fails or its client has gone.
func TestAudit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	control, err := access.Open(access.Config{Audit: path, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	gone, left := context.WithCancel(t.Context())
	_, conn := dialWith(t, &fake{
		start: func(r api.StartRequest) (api.StartAnswer, error) {
			if r.Instance.ID == "taken" {
				return api.StartAnswer{}, api.ErrExists
			}
			return api.StartAnswer{}, nil
		},
		execute: func(ctx context.Context, r api.StartRequest) (api.Instance, error) {
			if text, err := os.ReadFile(path); !strings.Contains(string(text), `"instance":"e","result":"began"`) {
				t.Errorf("if the node stops now, the log lacks the start: %s%v", text, err)
			}
			left()
			<-ctx.Done()
			return api.Instance{}, ctx.Err()
		},
		status:   func(api.StatusRequest) (api.Instance, error) { return api.Instance{}, api.ErrNotFound },
		complete: func(api.CompleteRequest) error { return nil },
		others:   others{idle{}},
	}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)})
	hub := durabletask.NewTaskHubSidecarServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders")
	made, err := hub.StartInstance(ctx, &durabletask.CreateInstanceRequest{Name: "o"})
	if err != nil {
		t.Fatal(err)
	}
	token := history.AttemptToken{Hub: "bills", Instance: "b", Execution: "e"}.String()
	for _, call := range []func() error{
		func() error {
			_, err := hub.StartInstance(ctx, &durabletask.CreateInstanceRequest{Name: "o", InstanceId: "taken"})
			return err
		},
		func() error {
			_, err := hub.GetInstance(ctx, &durabletask.GetInstanceRequest{InstanceId: "read"})
			return err
		},
		func() error {
			return conn.Invoke(ctx, api.RemoveNode.GRPCMethod(), wrapperspb.Bytes([]byte(`{"node":"n2"}`)), new(wrapperspb.BytesValue))
		},
		func() error {
			return conn.Invoke(ctx, api.DeleteTaskHub.GRPCMethod(), wrapperspb.Bytes([]byte(`{"taskHub":"old"}`)), new(wrapperspb.BytesValue))
		},
		func() error {
			_, err := reprisev1.NewActivityServiceClient(conn).CompleteActivity(ctx, &reprisev1.CompleteActivityRequest{Token: token})
			return err
		},
		func() error {
			_, err := reprisev1.NewOrchestrationServiceClient(conn).ExecuteInstance(gone, &reprisev1.ExecuteInstanceRequest{Start: &durabletask.CreateInstanceRequest{Name: "o", InstanceId: "e"}})
			return err
		},
	} {
		_ = call() // the records say how it ended
	}
	want := []string{
		"StartInstance orders " + made.GetInstanceId() + " ok", "StartInstance orders taken exists", "RemoveNode  n2 invalid", "DeleteTaskHub old  invalid",
		"CompleteActivity bills b ok", "ExecuteInstance default e began", "ExecuteInstance default e canceled",
	}
	var got []string
	for deadline := time.Now().Add(time.Minute); len(got) < len(want) && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		got = nil // the last client did not wait
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			var r access.Record
			if err := json.Unmarshal([]byte(line), &r); err != nil || r.Caller != "anonymous" || r.Address == "" || r.Time.IsZero() {
				t.Errorf("%s%v", line, err)
			}
			got = append(got, strings.Join([]string{r.Call[strings.LastIndex(r.Call, "/")+1:], r.TaskHub, r.Instance + r.Node, r.Result}, " "))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("recorded\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Somebody who loses a right in the access file also loses what is under way.
func TestLostRight(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	token, hash := access.NewToken()
	allow := func(hub string) {
		t.Helper()
		if err := os.WriteFile(path, []byte("callers: [{name: alice, token: \""+hash+"\", roles: {"+hub+": operate}}]"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	allow("orders")
	control, err := access.Open(access.Config{File: path, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go control.Run(ctx)
	waiting := make(chan struct{}, 2)
	_, conn := dialWith(t, &fake{
		wait: func(ctx context.Context, _ api.WaitRequest) (api.Instance, error) {
			waiting <- struct{}{}
			<-ctx.Done()
			return api.Instance{}, ctx.Err()
		},
		others: others{&asked{watch: func(ctx context.Context, _ api.WatchRequest) (api.WatchAnswer, error) {
			waiting <- struct{}{}
			<-ctx.Done()
			return api.WatchAnswer{}, ctx.Err()
		}}},
	}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)})
	ctx = metadata.AppendToOutgoingContext(ctx, "taskhub", "orders", "authorization", "Bearer "+token)
	ended := make(chan error, 2)
	go func() {
		_, err := durabletask.NewTaskHubSidecarServiceClient(conn).WaitForInstanceCompletion(ctx, &durabletask.GetInstanceRequest{InstanceId: "i"})
		ended <- err
	}()
	go func() {
		watch, err := reprisev1.NewOrchestrationServiceClient(conn).WatchInstance(ctx, &reprisev1.WatchInstanceRequest{InstanceId: "i"})
		if err == nil {
			_, err = watch.Recv()
		}
		ended <- err
	}()
	<-waiting
	<-waiting
	allow("bills")
	for range 2 {
		if err := <-ended; status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), `alice needs the role`) {
			t.Error(err)
		}
	}
}

// elsewhere is a listener that other machines can reach.
type elsewhere struct{ *bufconn.Listener }

func (elsewhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 4001} }

// Without an access file, the port decides whether callers need a certificate.
func TestPortBeyondLoopback(t *testing.T) {
	for _, c := range []struct {
		insecure, beyond bool
		want             codes.Code
	}{{false, false, codes.OK}, {false, true, codes.Unauthenticated}, {true, true, codes.OK}} {
		control, err := access.Open(access.Config{Insecure: c.insecure, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		memory := bufconn.Listen(1 << 20)
		var l net.Listener = memory
		if c.beyond {
			l = elsewhere{memory}
		}
		_, conn := dialAt(t, &fake{}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)}, memory, l)
		if err := callBare(t.Context(), conn, durabletask.TaskHubSidecarService_Hello_FullMethodName, ""); status.Code(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

//go:build long

package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/access"
)

// counted counts what a client sends.
type counted struct {
	net.Conn
	sent *atomic.Int64
}

func (c counted) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.sent.Add(int64(n))
	return n, err
}

// The node does not read the requests of callers that it does not know. Otherwise a few of them could
// fill its memory.
func TestRequestsOfStrangersAreNotRead(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	token, hash := access.NewToken()
	if err := os.WriteFile(file, []byte(`callers: [{name: alice, token: "`+hash+`", roles: {"*": operate}}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	control, err := access.Open(access.Config{File: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	memory := bufconn.Listen(1 << 20)
	started := func(api.StartRequest) (api.StartAnswer, error) { return api.StartAnswer{}, nil }
	dialAt(t, &fake{start: started}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)}, memory, memory)
	var sent atomic.Int64
	conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := memory.DialContext(ctx)
			return counted{c, &sent}, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	const calls, size = 4, 16 << 20
	huge := &durabletask.CreateInstanceRequest{Name: strings.Repeat("x", size), InstanceId: "i"}
	start := func(token string, want codes.Code) {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", token)
		var trailer metadata.MD
		_, err := durabletask.NewTaskHubSidecarServiceClient(conn).StartInstance(ctx, huge, grpc.Trailer(&trailer))
		if status.Code(err) != want {
			t.Errorf("%q: %v, want %v", token, err, want)
		}
		if reason := strings.Join(trailer.Get("reprise-error"), " "); want == codes.Unauthenticated && reason != "unauthenticated" {
			t.Errorf("%q: the trailer has %q", token, reason)
		}
	}
	var all sync.WaitGroup
	for range calls {
		all.Go(func() { start("", codes.Unauthenticated) })
		all.Go(func() { start("Bearer wrong", codes.Unauthenticated) })
	}
	all.Wait()
	if most := int64(2 * calls * (windowBytes + 8<<10)); sent.Load() > most {
		t.Errorf("the node took %d bytes of strangers, want at most %d", sent.Load(), most)
	}
	start("Bearer "+token, codes.OK)
	if sent.Load() < size {
		t.Errorf("the node took only %d bytes of a caller that it knows", sent.Load())
	}
}

// Nobody can keep health probes from their answer, or make the node keep large requests.
func TestHealthUnderAttack(t *testing.T) {
	s, conn := dial(t, &fake{})
	h := healthgrpc.NewHealthClient(conn)
	huge := &healthgrpc.HealthCheckRequest{Service: strings.Repeat("x", maxPublicBytes)}
	if _, err := h.Check(t.Context(), huge); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a huge check: %v", err)
	}
	watch, err := h.Watch(t.Context(), huge)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a huge watch: %v", err)
	}
	s.public <- struct{}{} // somebody sends a request very slowly
	if m, err := h.Check(t.Context(), &healthgrpc.HealthCheckRequest{}); err != nil || m.GetStatus() != healthgrpc.HealthCheckResponse_SERVING {
		t.Errorf("meanwhile: %v, %v", m, err)
	}
	<-s.public
}

// Connections that stay silent are closed when there are too many. Those of known callers stay.
func TestSilentConnections(t *testing.T) {
	const most = 8
	control, err := access.Open(access.Config{Connections: most, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := NewFor(&fake{}, Config{Access: control, Logger: slog.New(slog.DiscardHandler)})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	defer func() {
		s.Stop(t.Context())
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	hub, caller := durabletask.NewTaskHubSidecarServiceClient(conn), [2]peer.Peer{}
	if _, err := hub.Hello(t.Context(), &emptypb.Empty{}, grpc.Peer(&caller[0])); err != nil {
		t.Fatal(err)
	}
	var silent []net.Conn
	for range 3 * most {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, http2.ClientPreface+"\x00\x00\x00\x04\x00\x00\x00\x00\x00") // the handshake, or it is closed
		silent = append(silent, conn)
	}
	for _, conn := range silent[:2*most] {
		_ = conn.SetReadDeadline(time.Now().Add(30 * time.Second))
		if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("a silent connection stays open")
		}
	}
	if _, err := hub.Hello(t.Context(), &emptypb.Empty{}, grpc.Peer(&caller[1])); err != nil || caller[0].LocalAddr.String() != caller[1].LocalAddr.String() {
		t.Errorf("the known caller called from %v, and then from %v: %v", caller[0].LocalAddr, caller[1].LocalAddr, err)
	}
}

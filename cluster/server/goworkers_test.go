//go:build long

package server

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// goWorkerFake keeps the stream of each worker open, and tells its task hub.
type goWorkerFake struct {
	*fake
	hubs chan history.TaskHub
}

func (f goWorkerFake) ConnectGoWorker(ctx context.Context, from workers.Caller, stream workerconn.Stream) error {
	f.hubs <- from.Hub
	return workerconn.New(ctx, stream).Run(workerconn.Handlers{})
}

func TestAGoWorkerNeedsItsRoleForAsLongAsItIsConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accessFile := filepath.Join(t.TempDir(), "access.yaml")
		control, tokens := controlWithFiles(t, accessFile, filepath.Join(t.TempDir(), "audit"))
		go control.Run(t.Context())
		l, backend := bufconn.Listen(1<<20), goWorkerFake{&fake{}, make(chan history.TaskHub, 1)}
		_, conn := dialAt(t, backend, Config{Access: control, Logger: slog.New(slog.DiscardHandler)}, l, l)
		connect := func(hub string) (wait func() error) {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", hub, "authorization", "Bearer "+tokens["work"])
			stream, err := reprisev1.NewWorkerServiceClient(conn).Work(ctx)
			return func() error {
				for err == nil {
					_, err = stream.Recv()
				}
				return err
			}
		}
		for _, hub := range []string{"bills", "reprise.jobs"} {
			if err := connect(hub)(); status.Code(err) != codes.PermissionDenied && status.Code(err) != codes.InvalidArgument {
				t.Errorf("a worker for %s: %v", hub, err)
			}
		}
		wait := connect("orders")
		if hub := <-backend.hubs; hub != "orders" {
			t.Errorf("a worker is connected for %s", hub)
		}
		if err := os.WriteFile(accessFile, []byte(`callers: [{name: root, certificate: root, roles: {"*": administer}}]`), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := wait(); status.Code(err) != codes.PermissionDenied {
			t.Errorf("after its token was revoked: %v", err)
		}
	})
}

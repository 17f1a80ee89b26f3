package nodetest_test

import (
	"archive/zip"
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
)

var writeDataDirs = flag.String("write-datadirs", "", "write data directories with this code, as testdata/datadirs/`NAME`-stopped.zip and NAME-killed.zip")

const (
	// settled is simulated time in which everything happens that does not wait for a caller
	// or for a timer of an orchestration.
	settled = 10 * time.Second
	// readAfter is how long after the start of the writing a directory is opened again. It
	// is less than the 10 minutes for which answers are remembered.
	readAfter = 5 * time.Minute
	// patience is how much simulated time a call may take.
	patience = time.Hour
)

// A node opens the data directory of an earlier version, finds everything in it, and goes
// on with it.
//
// # Data directories of earlier versions
//
// Each archive in testdata/datadirs is the directory of a node that an earlier version
// wrote, either after a clean stop or as kill -9 leaves it. The cases in olddircases_test.go
// say what is in it. An archive is never written again: the test fails when the code can no
// longer read what users have on their disks.
//
// Before a release, add the directories of that version:
//
//	go test ./cluster/internal/nodetest -run TestDataOfEarlierVersions -write-datadirs=v1
//
// The test also writes and reads directories of the present code, so that this keeps working.
// The orchestrators in olddircases_test.go must stay as they are: a changed one does not fit
// the histories in the archives. A new case goes to new instances, and its check must accept
// that older archives do not have them.
//
// Time is simulated and begins at the same moment whenever the test runs, so the directories
// do not grow old.
func TestDataOfEarlierVersions(t *testing.T) {
	written := t.TempDir()
	stopped, killed := filepath.Join(written, "stopped"), filepath.Join(written, "killed")
	t.Run("write", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { writeDirs(t, stopped, killed) })
	})
	if t.Failed() {
		return
	}
	if name := *writeDataDirs; name != "" {
		pack(t, stopped, filepath.Join("testdata", "datadirs", name+"-stopped.zip"))
		pack(t, killed, filepath.Join("testdata", "datadirs", name+"-killed.zip"))
	}
	archives, err := filepath.Glob("testdata/datadirs/*.zip")
	if err != nil || len(archives) == 0 {
		t.Fatalf("%d archives, %v", len(archives), err)
	}
	dirs := map[string]string{"present-stopped": stopped, "present-killed": killed}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".zip")
		dirs[name] = filepath.Join(t.TempDir(), name)
		unpack(t, archive, dirs[name])
	}
	for name, dir := range dirs {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { readDir(t, dir, strings.HasPrefix(name, "v0-")) })
		})
	}
}

// writeDirs lets a node write all cases. One directory is its own after a clean stop, the
// other one a copy from a moment when it ran.
func writeDirs(t *testing.T, stopped, killed string) {
	began := time.Now()
	n := open(t, stopped, false)
	for _, c := range cases {
		c.write(n)
		time.Sleep(settled)
	}
	synctest.Wait() // from here on the node does nothing until time passes
	if err := os.CopyFS(killed, os.DirFS(stopped)); err != nil {
		t.Fatal(err)
	}
	n.close()
	if took := time.Since(began); took >= readAfter {
		t.Fatalf("it took %v of simulated time; it must end before the directory is opened again", took)
	}
}

// readDir opens a directory and checks all cases.
func readDir(t *testing.T, dir string, oldRules bool) {
	time.Sleep(readAfter)
	n := open(t, dir, true)
	n.oldRules = oldRules
	defer n.close()
	for _, c := range cases {
		c.read(n)
	}
}

// testNode is a node without a network, with a client.
type testNode struct {
	*testing.T
	*cluster.Node
	wholenode.Rooms
	client   *client.Client
	server   *server.Server
	again    bool        // it did not make its directory
	oldRules bool        // the runs in its directory began under old rules
	tokens   chan string // of activities that are completed from outside
}

// open starts a node on the directory; again says that another one made it.
func open(t *testing.T, dir string, again bool) *testNode {
	t.Helper()
	n := &testNode{T: t, again: again, tokens: make(chan string, 1)}
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	var err error
	n.Node, err = cluster.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: dir, APIAddr: client.DefaultAddress, Partitions: 2, BootstrapExpect: 1, Logger: log,
		Network: peer.NewMemory(1).Node("n1"), Members: &alone{},
		OnFatal: func(err error) { t.Errorf("the node cannot go on: %v", err) },
	}, n.registry())
	if err != nil {
		t.Fatal(err)
	}
	n.Rooms = wholenode.RoomsOf(n.Node)
	n.server = server.New(n.Node, server.Config{Logger: log})
	door := bufconn.Listen(1 << 20)
	go func() { _ = n.server.Serve(door) }() // it ends with Stop
	n.client, err = client.Dial([]string{client.DefaultAddress}, client.WithDialOptions(
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return door.DialContext(ctx) }),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 1 << 62}),
	))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// Context returns the context of one call.
func (n *testNode) Context() context.Context {
	ctx, cancel := context.WithTimeout(n.T.Context(), patience)
	n.Cleanup(cancel)
	return ctx
}

// close stops the node in good order.
func (n *testNode) close() {
	ctx := context.Background() // that of the test may have ended
	if err := n.client.Close(); err != nil {
		n.Error(err)
	}
	n.server.Stop(ctx)
	if err := n.Stop(ctx); err != nil {
		n.Error(err)
	}
}

// alone is the membership of a node without others.
type alone struct {
	self atomic.Pointer[cluster.Member]
}

func (a *alone) Start(_ context.Context, self cluster.Member, _ []string, _ func()) error {
	time.Sleep(time.Millisecond) // lets a part run, and fail, that asks for the members before the start
	a.Update(self)
	return nil
}
func (a *alone) Members() []cluster.Member  { return []cluster.Member{*a.self.Load()} }
func (a *alone) Update(self cluster.Member) { a.self.Store(&self) }
func (*alone) Leave(context.Context) error  { return nil }
func (*alone) Close() error                 { return nil }

// pack makes an archive of a directory. It does not replace one.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	f, err := os.OpenFile(archive, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	if err := errors.Join(z.AddFS(os.DirFS(dir)), z.Close(), f.Close()); err != nil {
		t.Fatalf("write %s: %v", archive, err)
	}
}

// unpack makes a directory from an archive.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	z, err := zip.OpenReader(archive)
	if err != nil {
		t.Fatalf("read %s: %v", archive, err)
	}
	if err := errors.Join(os.CopyFS(dir, z), z.Close()); err != nil {
		t.Fatalf("unpack %s: %v", archive, err)
	}
}

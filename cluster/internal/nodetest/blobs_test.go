//go:build long

package nodetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// blobcollector_test.go has the tests of what is deleted when.

var (
	// develop writes a photo, and frame reads one, each in a child of exhibit.
	develop    = reprise.NewActivity[photo, reprise.Blob]("develop")
	frame      = reprise.NewActivity[reprise.Blob, string]("frame")
	developing = reprise.NewOrchestrator[photo, reprise.Blob]("developing")
	framing    = reprise.NewOrchestrator[reprise.Blob, string]("framing")
	exhibit    = reprise.NewOrchestrator[photo, string]("exhibit")
	// stash keeps any input.
	stash = reprise.NewOrchestrator[json.RawMessage, reprise.None]("stash")
)

// photo stands for a content: its motif, repeated.
type photo struct {
	Motif  string
	Pieces int
	// ByClient lets the activity write it as a client, and Waits makes exhibit wait for an item between its children.
	ByClient, Waits bool
}

func (p photo) content() []byte {
	return []byte(strings.Repeat(p.Motif, p.Pieces*history.BlobPieceBytes/len(p.Motif)+1))
}

func (p photo) digest() string { return digestOf(p.content()) }

// gallery is a cluster of three nodes that serve clients, and have code for blobs.
type gallery struct {
	*theatre
	c *client.Client // of all nodes
	// midway is called by activities after half of what they write or read. Set it while none runs.
	midway func()
}

// inGallery runs a test. Each of prepare is called before the nodes start.
func inGallery(t *testing.T, f func(*testing.T, *gallery), prepare ...func(*testCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		g := &gallery{theatre: &theatre{testCluster: w, ports: map[string]theatrePort{}}, midway: func() {}}
		for _, do := range prepare {
			do(w)
		}
		more := w.bind
		w.bind = func(r *reprise.Registry, node string) {
			if g.bindPhotos(r); more != nil {
				more(r, node)
			}
		}
		w.three()
		for name := range w.nodes {
			g.open(name)
		}
		g.c = g.via("abc")
		f(t, g)
	})
}

func (g *gallery) bindPhotos(r *reprise.Registry) {
	reprise.Bind(r, develop, func(ctx context.Context, p photo) (reprise.Blob, error) {
		content := withHalt(bytes.NewReader(p.content()), int64(len(p.content())/2), g.midway)
		if p.ByClient {
			return g.c.WriteBlob(ctx, content)
		}
		return reprise.WriteBlob(ctx, content)
	})
	reprise.Bind(r, frame, func(ctx context.Context, b reprise.Blob) (string, error) {
		in, err := b.Open(ctx)
		if err != nil {
			return "", err
		}
		defer in.Close()
		content, err := io.ReadAll(withHalt(in, b.Size()/2, g.midway))
		return digestOf(content), err
	})
	reprise.Bind(r, developing, func(o *reprise.Orchestration, p photo) (reprise.Blob, error) { return develop.Call(o, p) })
	reprise.Bind(r, framing, func(o *reprise.Orchestration, b reprise.Blob) (string, error) { return frame.Call(o, b) })
	reprise.Bind(r, stash, func(*reprise.Orchestration, json.RawMessage) (none reprise.None, _ error) { return none, nil })
	reprise.Bind(r, exhibit, func(o *reprise.Orchestration, p photo) (string, error) {
		b, err := developing.Call(o, p)
		if err == nil && p.Waits {
			_, err = item.Await(o)
		}
		if err != nil {
			return "", err
		}
		return framing.Call(o, b)
	})
}

func digestOf(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// halt is an empty reader that calls a function.
type halt func()

func (h halt) Read([]byte) (int, error) { h(); return 0, io.EOF }

// withHalt calls do when so many bytes of r are read.
func withHalt(r io.Reader, at int64, do func()) io.Reader {
	return io.MultiReader(io.LimitReader(r, at), halt(do), r)
}

func (g *gallery) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// upload writes a blob as a client.
func (g *gallery) upload(content []byte) reprise.Blob {
	g.t.Helper()
	b, err := g.c.WriteBlob(g.within(time.Minute), bytes.NewReader(content))
	g.must(err)
	return b
}

// developed writes a blob in a run, whose result is the only name.
func (g *gallery) developed(id string, p photo) reprise.Blob {
	g.t.Helper()
	b, err := client.Execute(g.within(time.Minute), g.c, developing, p, client.WithID(history.InstanceID(id)))
	g.must(err)
	return b
}

// stash stores a value in a run.
func (g *gallery) stash(id string, value any) {
	g.t.Helper()
	input, err := json.Marshal(value)
	g.must(err)
	_, err = client.Execute(g.within(time.Minute), g.c, stash, input, client.WithID(history.InstanceID(id)))
	g.must(err)
}

func (g *gallery) purge(ids ...history.InstanceID) {
	g.t.Helper()
	for _, id := range ids {
		_, err := g.c.Purge(g.within(time.Minute), id, client.WithChildren())
		g.must(err)
	}
}

// collect lets the collector run now.
func (g *gallery) collect() {
	g.t.Helper()
	_, err := g.nodes["a"].CompactNode(g.within(10*time.Minute), "a")
	g.must(err)
}

// wantBlob checks the content of a blob; nil: it is gone.
func (g *gallery) wantBlob(b reprise.Blob, want []byte) {
	g.t.Helper()
	var got []byte
	r, err := g.c.OpenBlob(g.within(time.Minute), b)
	if err == nil {
		defer r.Close()
		got, err = io.ReadAll(r)
	}
	if want == nil && !errors.Is(err, reprise.ErrNoBlob) || want != nil && (err != nil || !bytes.Equal(got, want)) {
		g.t.Errorf("%s has %d bytes, %v; want %d", b, len(got), err, len(want))
	}
}

// wantPieces checks all rows, and counts the pieces of blobs among them.
func (g *gallery) wantPieces(want int) {
	g.t.Helper()
	if _, _, tables := g.backUp(g.nodes["a"]); tables[partition.TableBlobPieces] != want {
		g.t.Errorf("%d pieces of blobs are stored; want %d", tables[partition.TableBlobPieces], want)
	}
}

// restartAll kills each node in turn, and so the leader of each partition.
func (g *gallery) restartAll(newDisks bool) {
	for _, name := range []string{"a", "b", "c"} {
		if g.kill(name); newDisks {
			delete(g.disks, name)
		}
		time.Sleep(2 * testDeathDelay) // until the others know
		n := g.start(name, 3)
		g.open(name)
		g.ready()
		g.eventually(n, "all three vote", func(d api.Cluster) bool { return allVote(d, 3) })
	}
}

func TestClientsStreamBlobsThroughKills(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		content := []byte(randomText(1, 12*history.BlobPieceBytes))
		kill := func() { g.restartAll(false) }
		b, err := g.c.WriteBlob(g.within(10*time.Minute), withHalt(bytes.NewReader(content), int64(len(content)/2), kill))
		g.must(err)
		r, err := g.c.OpenBlob(g.within(10*time.Minute), b)
		g.must(err)
		defer r.Close()
		if got, err := io.ReadAll(withHalt(r, history.BlobPieceBytes+1, kill)); err != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d of %d bytes, %v", len(got), len(content), err)
		}
		g.wantPieces(13)
	})
}

// The attempt is on the node of its leader or on another one. So it is lost, or a new leader adopts it.
func TestActivitiesStreamBlobsThroughKills(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		halted, goOn := make(chan struct{}, 100), make(chan struct{})
		g.midway = func() { halted <- struct{}{}; <-goOn }
		p := photo{Motif: "lake", Pieces: 10}
		through := func(start api.StartRequest) (result string) {
			ref := g.launch(g.nodes["a"], start)
			<-halted
			g.kill("b")
			close(goOn)
			g.must(json.Unmarshal(g.end("a", ref).Output, &result))
			g.start("b", 3)
			g.open("b")
			g.eventually(g.nodes["a"], "leaders are spread", spreadAsPreferred)
			halted, goOn = make(chan struct{}, 100), make(chan struct{})
			return result
		}
		b := reprise.Blob(through(startOf("developing", g.idLedBy("b", "d"), p)))
		if got := through(startOf("framing", g.idLedBy("c", "f"), b)); got != p.digest() {
			t.Error("another partition has read another content")
		}
		g.collect()
		g.wantPieces(11)
	})
}

func TestBlobsOutliveAllDisks(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		content := []byte(randomText(2, 2*history.BlobPieceBytes+7))
		b := g.upload(content)
		for _, name := range []string{"a", "b", "c"} { // no log has it any more
			_, err := g.nodes["a"].CompactNode(g.within(time.Minute), name)
			g.must(err)
		}
		g.restartAll(true)
		g.wantBlob(b, content)
	})
}

func TestBlobsAreRestoredIntoOtherPartitions(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		const runs = 6
		photoOf := func(i int) photo { return photo{Motif: fmt.Sprint("tree ", i), Pieces: i % 2, Waits: true} }
		for i := range runs {
			g.launch(g.nodes["a"], startOf("exhibit", fmt.Sprint("e", i), photoOf(i)))
		}
		unused := g.upload([]byte("not named yet"))
		time.Sleep(time.Second) // all wait for their item
		saved, _, _ := g.backUp(g.nodes["a"])
		g.kill("b")
		g.kill("c")
		for _, partitions := range []int{3, 7} {
			g.port("a:1").server.Stop(g.within(0))
			a := g.redeal(saved, cluster.RestoreConfig{Partitions: partitions, Resume: true})
			g.open("a")
			g.c = g.via("a")
			g.collect()
			g.wantPieces(runs + runs/2 + 1)
			for i := range runs {
				id := history.InstanceID(fmt.Sprint("e", i))
				g.must(client.Raise(t.Context(), g.c, id, item, 1))
				if got := g.end("a", entityRef(id)); string(got.Output) != `"`+photoOf(i).digest()+`"` {
					t.Errorf("in %d partitions, %s is %v: %+v", partitions, id, got.Status, got.Failure)
				}
				g.purge(id)
			}
			g.collect()
			g.wantPieces(1)
			g.wantBlob(unused, []byte("not named yet"))
			if counts, err := a.Router.CountHubs(t.Context(), a.Layouts.Current(), "default"); err != nil || counts["default"].Bytes > 1000 {
				t.Errorf("the task hub still counts %+v, %v", counts, err)
			}
		}
	})
}

// A backup has reached all partitions but one. Then blobs are written, and their names reach that one in a request and in
// results. It must not store them before its cut.
func TestNoBackupHasANameWithoutItsBlob(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		a, id := g.nodes["a"], g.idLedBy("b", "late")
		late, _ := a.Router.PartitionOf(entityRef(history.InstanceID(id)))
		for round, write := range []func(){
			func() { g.stash(id, g.upload([]byte("sea"))) },
			func() { g.developed(id, photo{Motif: "sky", ByClient: true}) },
		} {
			for try := range 4 { // a blob in the late partition shows nothing
				cut := cluster.Cut{Number: uint64(1 + 4*round + try)}
				for _, p := range g.eventually(a, "leaders are spread", spreadAsPreferred).Partitions[1:] {
					if cut.Partitions = append(cut.Partitions, cluster.CutPartition{ID: p.ID, Node: p.Leader}); p.ID != late {
						_, err := a.Router.FollowCut(t.Context(), p.ID, cut.Number)
						g.must(err)
					}
				}
				write()
				_, err := a.Router.FollowCut(t.Context(), late, cut.Number)
				g.must(err)
				parts, err := g.readCut(a, cut)
				g.must(err)
				g.wantBlobsOfAllNames(parts)
				a.EndBackup(t.Context(), cut.Number)
				_, err = g.c.Purge(t.Context(), history.InstanceID(id), client.WithChildren())
				g.must(err)
			}
		}
	})
}

func (g *gallery) wantBlobsOfAllNames(parts map[uint32]*keptRows) {
	g.t.Helper()
	search, stored := partition.BlobSearch{Found: map[history.BlobID]bool{}}, ""
	for _, rows := range parts {
		for _, key := range rows.keys {
			if search.Skip([]byte(key)) != nil {
				stored += key
			} else {
				g.must(search.Add([]byte(key), rows.values[key]))
			}
		}
	}
	if len(parts) != 4 {
		g.t.Errorf("the backup has %d partitions", len(parts))
	}
	for id := range search.Found {
		if !strings.Contains(stored, string(id)) {
			g.t.Errorf("the backup names %s, and lacks it", id)
		}
	}
}

func TestDeletingATaskHubDeletesItsBlobs(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		other := g.via("abc", client.WithTaskHub("other"))
		_, err := other.WriteBlob(t.Context(), strings.NewReader("stays"))
		g.must(err)
		unnamed, named := g.upload([]byte("dale")), g.developed("d", photo{Motif: "hill", Pieces: 1})
		if _, err := other.OpenBlob(t.Context(), named); !errors.Is(err, reprise.ErrNoBlob) {
			t.Errorf("opened in another task hub: %v", err)
		}
		a := g.nodes["a"]
		g.must(a.DeleteTaskHub(t.Context(), "default"))
		g.kill("b")
		g.until("it is deleted", func() bool { return !a.Layouts.Hub("default").Deleted })
		g.wantBlob(unnamed, nil)
		g.wantBlob(named, nil)
		g.wantPieces(1)
	})
}

func TestBlobsCountTowardTheStoredBytes(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		g.limitHub(history.HubLimits{StoredBytes: 2 * history.BlobPieceBytes})
		g.developed("d", photo{Motif: "rock", Pieces: 3})
		time.Sleep(2 * bytesFor) // until the stored bytes are counted again
		if _, err := g.c.WriteBlob(g.within(time.Minute), strings.NewReader("more")); !errors.Is(err, client.ErrLimited) {
			t.Errorf("a blob above the limit: %v", err)
		}
		g.purge("d")
		g.collect()
		time.Sleep(2 * bytesFor) // likewise
		g.upload([]byte("more"))
	})
}

func TestNoBlobsBesideAnOlderNode(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		if _, err := g.c.WriteBlob(g.within(time.Minute), strings.NewReader("early")); err == nil || !strings.Contains(err.Error(), "before it can store blobs") {
			t.Errorf("a blob at the older level: %v", err)
		}
		foreign := reprise.Blob(history.NewBlobID(1, [14]byte{}).Name(1))
		g.stash("s", foreign)
		if _, err := g.c.OpenBlob(g.within(time.Minute), foreign); err == nil || errors.Is(err, reprise.ErrNoBlob) {
			t.Errorf("a node at the older level cannot know that a blob is missing: %v", err)
		}
		g.collect()
		g.wantPieces(0)

		g.release(newer)
		g.restartAll(false)
		g.until("the level rises", func() bool {
			level, err := g.nodes["a"].UpgradeCluster(g.within(time.Minute))
			return err == nil && level == newer
		})
		time.Sleep(time.Second) // until all nodes know
		g.wantBlob(g.upload([]byte("in time")), []byte("in time"))
	}, func(w *testCluster) { w.release(history.BlobLevel - 1) })
}

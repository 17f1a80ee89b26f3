//go:build long

package nodetest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Messages between the partitions had the names a moment ago, and one blob is only named by another one.
func TestPurgeLeavesNoByteOfABlob(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		secret := rand.Text()
		g.stash("index", g.upload([]byte("see "+g.upload([]byte(secret)))))
		ids := []history.InstanceID{"index"}
		for i := range 4 {
			ids = append(ids, history.InstanceID(fmt.Sprint("e", i)))
			_, err := client.Execute(t.Context(), g.c, exhibit, photo{Motif: secret, Pieces: i % 2}, client.WithID(ids[i+1]))
			g.must(err)
		}
		g.purge(ids...)
		for _, name := range []string{"a", "b", "c"} {
			if len(filesWith(t, g.disks[name], "/data", secret)) == 0 {
				t.Errorf("%s: the content is gone before the stores are compacted, so this test shows nothing", name)
			}
			_, err := g.nodes["a"].CompactNode(g.within(10*time.Minute), name)
			g.must(err)
			if files := filesWith(t, g.disks[name], "/data", secret); len(files) > 0 {
				t.Errorf("%s still has the content in %s", name, strings.Join(files, ", "))
			}
		}
	})
}

// The record of a blob has the token of its writer, and so the ID of that run.
func TestTheWriterOfABlobKeepsNoOther(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		p, original := photo{Motif: "thumbnail"}, g.upload([]byte("original"))
		thumbnail := g.developed(string(original), p)
		g.stash("kept", thumbnail)
		g.purge(history.InstanceID(original))
		g.collect()
		g.wantBlob(original, nil)
		g.wantBlob(thumbnail, p.content())
	})
}

var (
	album = reprise.NewEntity[bool]("album")
	leaf  = reprise.NewOperation[reprise.None, reprise.None](album, "leaf")
)

func TestEachFormOfANameKeepsItsBlob(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		kept := map[reprise.Blob]photo{}
		for form, store := range map[string]func(reprise.Blob){
			"text":             func(b reprise.Blob) { g.stash("text", "see "+string(b)) },
			"a field of bytes": func(b reprise.Blob) { g.stash("bytes", struct{ Body []byte }{[]byte(`{"file":"` + b + `"}`)}) },
			"a long input":     func(b reprise.Blob) { g.stash("long", randomText(1, 9<<19)+string(b)) },
			"the ID of a run":  func(b reprise.Blob) { g.stash(string(b), 1) },
			"the key of an entity": func(b reprise.Blob) {
				_, err := client.CallEntity(t.Context(), g.c, album.Key(string(b)), leaf, reprise.None{})
				g.must(err)
			},
		} {
			p, id := photo{Motif: form}, fmt.Sprint("d", len(kept))
			b := g.developed(id, p)
			store(b)
			kept[b] = p
			g.purge(history.InstanceID(id))
		}
		dropped := g.developed("dropped", photo{Motif: "nothing"})
		g.purge("dropped")
		g.collect()
		for b, p := range kept {
			if g.wantBlob(b, p.content()); t.Failed() {
				t.Fatalf("its name was in %s", p.Motif)
			}
		}
		g.wantBlob(dropped, nil)
	}, func(w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, leaf, func(_ *reprise.EntityContext, seen *bool, none reprise.None) (reprise.None, error) {
				*seen = true
				return none, nil
			})
		}
	})
}

// pending waits for an item.
var pending = reprise.NewOrchestrator[reprise.Blob, int]("pending")

func bindPending(r *reprise.Registry, _ string) {
	reprise.Bind(r, pending, func(o *reprise.Orchestration, _ reprise.Blob) (int, error) { return item.Await(o) })
}

// An upload is kept for its client only until a row has had the name, however that came there.
func TestPurgeEndsTheDayOfAnUpload(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		purged := map[string]reprise.Blob{}
		store := func(way string, do func(reprise.Blob) string) {
			purged[way] = g.upload([]byte(way))
			g.purge(history.InstanceID(do(purged[way])))
		}
		store("a request whose caller has left", func(b reprise.Blob) string {
			if _, err := client.Execute(g.within(time.Second), g.c, pending, b, client.WithID("left")); err == nil {
				t.Fatal("the run has ended")
			}
			g.collect()
			g.must(client.Raise(t.Context(), g.c, "left", item, 1))
			g.end("a", entityRef("left"))
			return "left"
		})
		store("the ID of a run", func(b reprise.Blob) string { g.stash(string(b), 1); return string(b) })
		store("a tag", func(b reprise.Blob) string {
			start := startOf("stash", "tagged", 1)
			start.Tags = map[string]string{"file": string(b)}
			g.end("a", g.launch(g.nodes["a"], start))
			return "tagged"
		})
		purged["a result"] = g.developed("d", photo{Motif: "sky", ByClient: true})
		g.purge("d")
		asked := g.upload([]byte("only asked for"))
		_, _ = g.nodes["a"].Entity(t.Context(), api.EntityStatusRequest{Entity: entityRef(history.InstanceID("@album@" + asked))})

		g.collect()
		g.wantBlob(asked, []byte("only asked for"))
		for way, b := range purged {
			if _, err := g.c.OpenBlob(t.Context(), b); !errors.Is(err, reprise.ErrNoBlob) {
				t.Errorf("the name was in %s, and opening the blob gives %v", way, err)
			}
		}
	}, func(w *testCluster) { w.bind = bindPending })
}

// A caller puts a name into a partition that has taken the collector's cut, and purges it from one that has not.
func TestANameMovesDuringTheCut(t *testing.T) {
	var hasCut chan struct{}
	var once sync.Once
	inGallery(t, func(t *testing.T, g *gallery) {
		p, from, to := photo{Motif: "river"}, g.idLedBy("c", "from"), g.idLedBy("a", "to")
		b, viaA, viaC := g.developed(from, p), g.via("a"), g.via("c")
		g.network.SetLink("a", "c", peer.Fault{MinDelay: 50 * time.Millisecond, MaxDelay: 50 * time.Millisecond})
		var callers sync.WaitGroup
		callers.Go(func() {
			<-hasCut
			if _, err := client.Execute(t.Context(), viaA, pending, b, client.WithID(history.InstanceID(to))); err != nil {
				t.Error(err)
			}
		})
		callers.Go(func() {
			<-hasCut
			time.Sleep(20 * time.Millisecond) // until the other run is stored
			if _, err := viaC.Purge(t.Context(), history.InstanceID(from)); err != nil {
				t.Error(err)
			}
		})
		g.collect()
		g.wantBlob(b, p.content())
		g.must(client.Raise(t.Context(), g.c, history.InstanceID(to), item, 1))
		callers.Wait()
	}, func(w *testCluster) {
		hasCut = make(chan struct{})
		w.bind, w.configure = bindPending, func(c *cluster.Config) {
			c.TuneLeader = func(l *leader.Config) {
				hold := l.Hold
				l.Hold = func(s leader.HeldState) { hold(s); once.Do(func() { close(hasCut) }) }
			}
		}
	})
}

// A run of handOver stores a name in a way that no request sees, and stays open.
var (
	handOver = reprise.NewOrchestrator[string, int]("hand-over")
	tell     = reprise.NewActivity[string, reprise.Blob]("tell", reprise.Retry(2, time.Hour))
	told     = reprise.NewStream[reprise.Blob]("told")

	waysOfActivities = []string{"progress", "a stream item", "a failure", "a result"}
)

// bindHandOver lets the activity of each run wait for its name.
func bindHandOver(names map[history.InstanceID]chan reprise.Blob) func(*reprise.Registry, string) {
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, handOver, func(o *reprise.Orchestration, way string) (int, error) {
			if _, err := tell.Call(o, way); err != nil {
				return 0, err
			}
			return item.Await(o)
		})
		reprise.Bind(r, tell, func(ctx context.Context, way string) (b reprise.Blob, err error) {
			select {
			case b = <-names[reprise.Attempt(ctx).Instance]:
			case <-ctx.Done():
				return "", ctx.Err()
			}
			switch way {
			case "progress":
				err = reprise.Heartbeat(ctx, b)
			case "a stream item":
				err = errors.Join(told.Write(ctx, b), reprise.FlushStreams(ctx))
			case "a failure":
				return "", fmt.Errorf("cannot read %s", b)
			case "a result":
				return b, nil
			}
			<-ctx.Done()
			return "", errors.Join(err, ctx.Err())
		})
	}
}

// drop deletes a run, and asks no other partition.
func drop(ctx context.Context, c *client.Client, id history.InstanceID) error {
	ended := c.Terminate(ctx, id, nil, client.WithoutChildren())
	_, err := c.Purge(ctx, id)
	return errors.Join(ended, err)
}

func TestActivitiesEndTheDayOfAnUpload(t *testing.T) {
	names := map[history.InstanceID]chan reprise.Blob{"r": make(chan reprise.Blob, 1)}
	inGallery(t, func(t *testing.T, g *gallery) {
		for _, way := range waysOfActivities {
			b := g.upload([]byte(way))
			names["r"] <- b
			_, err := client.Run(t.Context(), g.c, handOver, way, client.WithID("r"))
			g.must(err)
			time.Sleep(time.Second) // until the name is stored
			g.must(drop(t.Context(), g.c, "r"))
			time.Sleep(3 * time.Second) // until the attempt has ended
			g.collect()
			if _, err := g.c.OpenBlob(t.Context(), b); !errors.Is(err, reprise.ErrNoBlob) {
				t.Errorf("the name was in %s, and opening the blob gives %v", way, err)
			}
		}
	}, func(w *testCluster) { w.bind = bindHandOver(names) })
}

// At each cut of a round, an activity stores the name in a partition that has taken the cut. Then the run that had it
// before is purged from one that has not. So some row always has the name, and no cut has it.
func TestANameMovesDuringEachCut(t *testing.T) {
	for _, way := range waysOfActivities {
		t.Run(way, func(t *testing.T) {
			names := map[history.InstanceID]chan reprise.Blob{}
			var atCut atomic.Pointer[func(leader.HeldState)]
			inGallery(t, func(t *testing.T, g *gallery) {
				p, homes := photo{Motif: "river"}, []string{"c", "a", "c"}
				var runs []history.InstanceID
				var partitions []uint32
				var clients []*client.Client
				for i, node := range homes {
					id := history.InstanceID(g.idLedBy(node, fmt.Sprint("r", i, "-")))
					partition, _ := g.nodes[node].Router.PartitionOf(entityRef(id))
					runs, partitions, clients = append(runs, id), append(partitions, partition), append(clients, g.via(node))
					names[id] = make(chan reprise.Blob, 1)
				}
				b := g.developed(string(runs[0]), p)
				for i, id := range runs[1:] {
					_, err := client.Run(t.Context(), clients[1+i], handOver, way, client.WithID(id))
					g.must(err)
				}
				time.Sleep(time.Second) // until their activities run
				delay := func(late, early string) {
					g.network.SetLink("b", peer.NodeID(late), peer.Fault{MinDelay: 200 * time.Millisecond, MaxDelay: 200 * time.Millisecond})
					g.network.SetLink("b", peer.NodeID(early), peer.Fault{})
				}
				var mu sync.Mutex
				var moves sync.WaitGroup
				cuts := map[uint32]int{}
				move := func(s leader.HeldState) {
					mu.Lock()
					defer mu.Unlock()
					cuts[s.Partition]++
					if n := cuts[s.Partition]; n < len(runs) && s.Partition == partitions[n] {
						names[runs[n]] <- b
						moves.Go(func() {
							time.Sleep(50 * time.Millisecond) // until the name is stored
							if err := drop(t.Context(), clients[n-1], runs[n-1]); err != nil {
								t.Error(err)
							}
						})
					} else if n == 1 && s.Partition == partitions[0] {
						delay("a", "c")
					}
				}
				atCut.Store(&move)
				delay("c", "a")
				_, err := g.nodes["b"].CompactNode(g.within(10*time.Minute), "b")
				g.must(err)
				moves.Wait()
				if _, err := g.c.Status(t.Context(), runs[0]); !errors.Is(err, client.ErrNotFound) {
					t.Fatalf("the name has not moved, so this test shows nothing: %v", err)
				}
				g.wantBlob(b, p.content())
			}, func(w *testCluster) {
				w.bind, w.configure = bindHandOver(names), func(c *cluster.Config) {
					c.TuneLeader = func(l *leader.Config) {
						hold := l.Hold
						l.Hold = func(s leader.HeldState) {
							if hold(s); atCut.Load() != nil {
								(*atCut.Load())(s)
							}
						}
					}
				}
			})
		})
	}
}

// The second attempt gets a blob as progress, saves other progress, and returns the blob much later.
func TestAnAttemptKeepsTheBlobsOfItsProgress(t *testing.T) {
	resume := reprise.NewActivity[reprise.None, reprise.Blob]("resume", reprise.Retry(2, time.Second))
	resuming := reprise.NewOrchestrator[reprise.None, reprise.Blob]("resuming")
	inGallery(t, func(t *testing.T, g *gallery) {
		ref := g.launch(g.nodes["a"], startOf("resuming", "r", nil))
		time.Sleep(10 * time.Second) // until the second attempt has saved other progress
		g.collect()
		g.wantBlob(reprise.Blob(strings.Trim(string(g.end("a", ref).Output), `"`)), []byte("first half"))
		g.wantPieces(1)
	}, func(w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, resuming, func(o *reprise.Orchestration, none reprise.None) (reprise.Blob, error) { return resume.Call(o, none) })
			reprise.Bind(r, resume, func(ctx context.Context, _ reprise.None) (reprise.Blob, error) {
				b, err := reprise.Progress[reprise.Blob](ctx)
				if b != "" {
					err = reprise.Heartbeat(ctx, 2)
					time.Sleep(20 * time.Second) // the collector runs meanwhile
					return b, err
				}
				_, inVain := reprise.WriteBlob(ctx, strings.NewReader("in vain"))
				b, failed := reprise.WriteBlob(ctx, strings.NewReader("first half"))
				return "", errors.Join(err, inVain, failed, reprise.Heartbeat(ctx, b), errors.New("the second half has failed"))
			})
		}
	})
}

// Nobody asks for these rounds, and a reader learns what has happened.
func TestBlobsAreCollectedOnFullDisks(t *testing.T) {
	all := []string{"a", "b", "c"}
	inGallery(t, func(t *testing.T, g *gallery) {
		p := photo{Motif: "field", Pieces: 1}
		kept, purged := g.developed("kept", p), g.developed("purged", p)
		r, err := g.c.OpenBlob(g.within(time.Hour), purged)
		g.must(err)
		defer r.Close()
		g.setFree(diskLow, all...)
		if _, err := g.c.WriteBlob(g.within(time.Minute), strings.NewReader("new")); !errors.Is(err, client.ErrNoSpace) {
			t.Errorf("an upload with little space: %v", err)
		}

		g.setFree(diskNone, all...)
		g.purge("purged")
		time.Sleep(70 * time.Second) // a round
		g.wantBlob(kept, p.content())
		g.wantBlob(purged, nil)
		if _, err := io.ReadAll(r); !errors.Is(err, reprise.ErrNoBlob) {
			t.Errorf("reading on in a blob that was deleted: %v", err)
		}
	}, func(w *testCluster) { w.withDisks(all...) })
}

// Clients repeat these uploads, so each byte that they leave would soon fill the disks.
func TestRefusedUploadsWriteNothing(t *testing.T) {
	all := []string{"a", "b", "c"}
	inGallery(t, func(t *testing.T, g *gallery) {
		refused := func(want error) {
			content := randomText(1, 2*history.BlobPieceBytes)
			if _, err := g.c.WriteBlob(g.within(10*time.Second), strings.NewReader(content)); !errors.Is(err, want) {
				t.Errorf("the upload gives %v; want %v", err, want)
			}
			for _, name := range all {
				if files, _ := g.disks[name].List("/data/raft/values"); len(files) > 0 {
					t.Fatalf("after %q, %s has the files %s", want, name, files)
				}
			}
		}
		g.must(g.nodes["a"].FreezeCluster(g.within(time.Minute)))
		refused(client.ErrFrozen)
		g.must(g.nodes["a"].ThawCluster(g.within(time.Minute)))
		g.setFree(diskLow, all...)
		refused(client.ErrNoSpace)

		g.setFree(diskFine, all...)
		g.upload([]byte(randomText(1, history.BlobPieceBytes)))
		if files, err := g.disks["a"].List("/data/raft/values"); len(files) == 0 {
			t.Errorf("an accepted upload has no files either, so this test shows nothing: %v", err)
		}
	}, func(w *testCluster) { w.withDisks(all...) })
}

func TestCompactionSaysThatAFreezeKeepsBlobs(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		a, b := g.nodes["a"], g.developed("d", photo{Motif: "ice"})
		g.must(a.FreezeCluster(g.within(time.Minute)))
		g.collect() // there is nothing to delete
		g.must(a.ThawCluster(g.within(time.Minute)))
		g.purge("d")
		g.must(a.FreezeCluster(g.within(time.Minute)))
		if _, err := a.CompactNode(g.within(time.Minute), "a"); !errors.Is(err, api.ErrFrozen) {
			t.Errorf("a compaction that cannot delete a blob: %v", err)
		}
		g.must(a.ThawCluster(g.within(time.Minute)))
		g.collect()
		g.wantBlob(b, nil)
	})
}

// Links are slow, so each kill meets the round at another step.
func TestLeadersChangeWhileBlobsAreCollected(t *testing.T) {
	inGallery(t, func(t *testing.T, g *gallery) {
		p := photo{Motif: "cloud"}
		kept := g.developed(g.idLedBy("c", "d"), p)
		g.stash(g.idLedBy("b", "s"), kept)
		g.purge(history.InstanceID(g.idLedBy("c", "d")))
		g.network.SetUsual(peer.Fault{MinDelay: 5 * time.Millisecond, MaxDelay: 5 * time.Millisecond})
		for step := range 6 {
			id := g.idLedBy("b", fmt.Sprint("gone", step, "-"))
			gone := g.developed(id, p)
			g.purge(history.InstanceID(id))
			done := make(chan error)
			a, ctx := g.nodes["a"], g.within(10*time.Minute)
			go func() { _, err := a.CompactNode(ctx, "a"); done <- err }()
			time.Sleep(time.Duration(10+20*step) * time.Millisecond) // each kill comes later in the round
			g.kill("b")
			g.must(<-done)
			g.wantBlob(kept, p.content())
			g.wantBlob(gone, nil)
			g.start("b", 3)
			g.open("b")
			g.eventually(g.nodes["a"], "leaders are spread", spreadAsPreferred)
		}
	})
}

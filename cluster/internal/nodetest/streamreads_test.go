//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
)

var (
	verses  = reprise.NewStream[string]("verses")
	asides  = reprise.NewStream[string]("asides")
	recite  = reprise.NewActivity[poem, reprise.None]("recite")
	recital = reprise.NewOrchestrator[poem, reprise.None]("recital")
)

// poem says what a recital writes, forty lines a second.
type poem struct {
	Lines, LineBytes int
	Stumble          bool // the first attempt fails halfway
	Stay             bool // the recital waits for an item before its last word
}

func (p poem) line(i int) string { return fmt.Sprintf("%0*d", p.LineBytes, i) }

// text returns what stays in the stream.
func (p poem) text() []string {
	all := []string{"begin"}
	for i := range p.Lines {
		all = append(all, p.line(i))
	}
	return append(all, "end")
}

func bindRecital(r *reprise.Registry, _ string) {
	reprise.Bind(r, recite, func(ctx context.Context, p poem) (none reprise.None, err error) {
		for i := range p.Lines {
			if p.Stumble && reprise.Attempt(ctx).Number == 1 && i == p.Lines/2 {
				return none, reprise.NewError("refused", "stumbled")
			}
			if err := verses.Write(ctx, p.line(i)); err != nil {
				return none, err
			}
			time.Sleep(25 * time.Millisecond) // simulated; the pace of a model
		}
		return none, nil
	})
	reprise.Bind(r, recital, func(o *reprise.Orchestration, p poem) (none reprise.None, err error) {
		if err = errors.Join(verses.Publish(o, "begin"), asides.Publish(o, "ahem")); err == nil {
			_, err = recite.Call(o, p, reprise.Retry(5, 100*time.Millisecond))
		}
		if err == nil && p.Stay {
			_, err = item.Await(o)
		}
		if err != nil {
			return none, err
		}
		return none, verses.Publish(o, "end")
	})
}

// theatre is a cluster of three nodes that serve clients.
type theatre struct {
	*testCluster
	portsMu sync.Mutex // guards ports
	ports   map[string]theatrePort
}

type theatrePort struct {
	*bufconn.Listener
	server *server.Server
}

func inTheatre(t *testing.T, f func(*testing.T, *theatre), options ...reprise.RegistryOption) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind, w.options = bindRecital, options
		w.three()
		th := &theatre{testCluster: w, ports: map[string]theatrePort{}}
		for name := range w.nodes {
			th.open(name)
		}
		f(t, th)
	})
}

// open lets a node serve clients.
func (w *theatre) open(node string) {
	p := theatrePort{bufconn.Listen(1 << 20), server.New(w.nodes[node].Node, server.Config{Logger: slog.New(slog.DiscardHandler)})}
	go func() { _ = p.server.Serve(p) }() // ends with Stop
	w.t.Cleanup(func() { p.server.Stop(w.t.Context()) })
	w.portsMu.Lock()
	defer w.portsMu.Unlock()
	w.ports[node+":1"] = p
}

func (w *theatre) port(address string) theatrePort {
	w.portsMu.Lock()
	defer w.portsMu.Unlock()
	return w.ports[address]
}

// kill crashes a node with its server.
func (w *theatre) kill(node string) {
	w.port(node + ":1").server.Stop(w.within(0))
	w.crash(node)
}

// via returns a client that calls only the nodes whose names are the given letters.
func (w *theatre) via(nodes string, opts ...client.Option) *client.Client {
	var addresses []string
	for _, name := range nodes {
		addresses = append(addresses, string(name)+":1")
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) { return w.port(address).DialContext(ctx) }
	c, err := client.Dial(addresses, append(opts, client.WithGivenAddressesOnly(), client.WithDialer(dial))...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

// perform starts a recital in a partition that node a leads.
func (w *theatre) perform(c *client.Client, prefix string, p poem, opts ...client.StartOption) client.Handle[reprise.None] {
	w.t.Helper()
	h, err := client.Run(w.within(time.Minute), c, recital, p, append(opts, client.WithID(history.InstanceID(w.idLedBy("a", prefix))))...)
	if err != nil {
		w.t.Fatal(err)
	}
	return h
}

// heard is the outcome of a read.
type heard struct {
	all []client.Item[string] // with retractions, and what they retract
	err error
}

func (w *theatre) hear(c *client.Client, id history.InstanceID, opts ...client.ReadOption) (h heard) {
	for it, err := range client.Read(w.within(10*time.Minute), c, id, verses, opts...) {
		if h.err = err; err == nil {
			h.all = append(h.all, it)
		}
	}
	return h
}

// listen is hear in the background.
func (w *theatre) listen(c *client.Client, id history.InstanceID, opts ...client.ReadOption) <-chan heard {
	done := make(chan heard, 1)
	go func() { done <- w.hear(c, id, opts...) }()
	return done
}

func (h heard) last() client.Cursor { return h.all[len(h.all)-1].Cursor }

func (h heard) retractions() (n int) {
	for _, it := range h.all {
		if it.Retract {
			n++
		}
	}
	return n
}

func (h heard) is(t *testing.T, who string, want []string) {
	t.Helper()
	var items []client.Item[string]
	for _, it := range h.all {
		items = it.Apply(items)
	}
	if h.err != nil || !slices.EqualFunc(items, want, func(it client.Item[string], text string) bool { return it.Value == text }) {
		t.Errorf("%s has %d items, and wants %d: %v, %.900s", who, len(items), len(want), h.err, fmt.Sprint(items))
	}
}

func (h heard) fails(t *testing.T, who string, want error) {
	t.Helper()
	if !errors.Is(h.err, want) {
		t.Errorf("%s got %d items and %v, want %v", who, len(h.all), h.err, want)
	}
}

func (w *theatre) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestReadersThroughEachNode(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 60, LineBytes: 3000, Stumble: true}, w.via("abc")
		id := w.perform(c, "r", p).ID()
		atLeader, elsewhere, final := w.listen(w.via("a"), id), w.listen(w.via("b"), id), w.listen(w.via("c"), id, client.FinalOnly())

		var hopped heard // a new read for each item, at the next node
		nodes := []*client.Client{w.via("a"), w.via("b"), w.via("c")}
		for after, more := client.Cursor(""), true; more; {
			more = false
			for it, err := range client.Read(w.within(time.Minute), nodes[len(hopped.all)%3], id, verses, client.After(after)) {
				w.must(err)
				hopped.all, after, more = append(hopped.all, it), it.Cursor, true
				break
			}
		}
		for who, h := range map[string]heard{"at the leader": <-atLeader, "elsewhere": <-elsewhere, "hopping": hopped} {
			if h.is(t, who, p.text()); h.retractions() != 1 || h.all[1].Activity != "recite" {
				t.Errorf("the reader %s got %d retractions, and items of %q", who, h.retractions(), h.all[1].Activity)
			}
		}
		h := <-final
		if h.is(t, "the reader of final items", p.text()); len(h.all) != len(p.text()) {
			t.Errorf("the reader of final items got %d", len(h.all))
		}
		w.hear(c, id).is(t, "a late reader", p.text())
		if m := gathered(t, w.nodes["a"]); m["reprise_stream_items_total"] != 3+30+60 || m["reprise_stream_retractions_total"] != 1 {
			t.Errorf("the leader counts %v items and %v retractions", m["reprise_stream_items_total"], m["reprise_stream_retractions_total"])
		}

		all, err := w.via("b").Streams(t.Context(), id)
		if err != nil || len(all) != 2 || all[0].Name != "asides" || all[1].Items != int64(len(p.text())) || all[1].OpenWriters != 0 || all[1].Bytes < 60*3000 {
			t.Errorf("the streams are %+v: %v", all, err)
		}
	})
}

// A reader that has open items must not go on without retractions.
func TestFinalReadsTakeOnlyTheirOwnCursors(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 5}, w.via("b")
		id := w.perform(c, "r", p).ID()
		open, final := (<-w.listen(c, id)).all[1].Cursor, (<-w.listen(c, id, client.FinalOnly())).all[1].Cursor
		(<-w.listen(c, id, client.After(final), client.FinalOnly())).is(t, "final items", p.text()[2:])
		(<-w.listen(c, id, client.After(final))).is(t, "all items", p.text()[2:])
		if h := <-w.listen(c, id, client.After(open), client.FinalOnly()); !errors.Is(h.err, client.ErrCursor) || len(h.all) > 0 {
			t.Errorf("got %v, %v", h.all, h.err)
		}
	})
}

func TestReadersSurviveTheLeader(t *testing.T) {
	for _, after := range []time.Duration{0, 510 * time.Millisecond} {
		inTheatre(t, func(t *testing.T, w *theatre) {
			p := poem{Lines: 80}
			id := w.perform(w.via("a"), "r", p).ID()
			readers := map[string]<-chan heard{"final": w.listen(w.via("abc"), id, client.FinalOnly())}
			for _, nodes := range []string{"ab", "ba", "ac", "b", "c"} {
				readers[nodes] = w.listen(w.via(nodes), id)
			}
			time.Sleep(after) // simulated; until some lines are written
			w.kill("a")
			for who, done := range readers {
				(<-done).is(t, fmt.Sprintf("after %v, reader %s", after, who), p.text())
			}
		})
	}
}

// Nothing else happens that could make up for a lost wake-up.
func TestReadersOfAnIdleCluster(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 1, Stay: true}, w.via("b")
		id := w.perform(c, "r", p).ID()
		readers := []<-chan heard{w.listen(w.via("a"), id), w.listen(c, id), w.listen(c, id, client.FinalOnly())}
		unwritten := make(chan error, 1)
		go func() {
			defer close(unwritten)
			for it, err := range c.ReadStream(w.within(time.Hour), id, "unwritten") {
				unwritten <- fmt.Errorf("%v, %w", it, err)
			}
		}()
		time.Sleep(time.Second) // simulated; until all wait
		if n := gathered(t, w.nodes["a"])["reprise_stream_readers"]; n != 4 {
			t.Errorf("the leader counts %v readers", n)
		}
		time.Sleep(150 * time.Second) // simulated; longer than a request waits at a leader
		w.hear(c, id, client.NoWait()).is(t, "a reader that does not wait", p.text()[:2])
		w.must(client.Raise(t.Context(), c, id, item, 1))
		raised := time.Now()
		for i, done := range readers {
			(<-done).is(t, fmt.Sprint("reader ", i), p.text())
		}
		if err := <-unwritten; err != nil || time.Since(raised) > time.Second {
			t.Errorf("the reads ended after %v of simulated time; that of an empty stream with %v", time.Since(raised), err)
		}
	})
}

func TestForeignCursors(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 3}, w.via("b")
		id, other := w.perform(c, "r", p).ID(), w.perform(c, "s", p).ID()
		own := w.hear(c, id).all[0].Cursor
		cursors := []client.Cursor{"0", "not a cursor", own[:len(own)-1], own + own, client.Cursor(strings.Repeat("A", 100_000)), w.hear(c, other).all[0].Cursor}
		for it, err := range client.Read(t.Context(), c, id, asides) {
			w.must(err)
			cursors = append(cursors, it.Cursor)
		}
		for i, cursor := range cursors {
			h := w.hear(c, id, client.After(cursor))
			if h.fails(t, fmt.Sprint("cursor ", i), client.ErrCursor); len(fmt.Sprint(h.err)) > 500 {
				t.Errorf("the error of cursor %d has %d bytes", i, len(h.err.Error()))
			}
		}
		w.hear(c, id, client.After(own)).is(t, "its own cursor", p.text()[1:])
		w.hear(c, "nobody").fails(t, "an unknown instance", client.ErrNotFound)

		hub := c.InTaskHub("other")
		w.hear(hub, id).fails(t, "another task hub", client.ErrNotFound)
		w.perform(hub, "r", poem{Lines: 1})
		w.hear(hub, id).is(t, "the same ID in another task hub", poem{Lines: 1}.text())
		w.hear(hub, id, client.After(own)).fails(t, "a cursor of another task hub", client.ErrCursor)
	})
}

func TestReaderNeverRunsIntoAnotherInstance(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		c := w.via("b")
		first := w.perform(c, "r", poem{Lines: 2, Stay: true})
		id := first.ID()
		waiting := w.listen(c, id)
		time.Sleep(time.Second) // simulated; until the reader waits
		next := poem{Lines: 5, LineBytes: 3}
		w.perform(c, "r", next, client.ReplaceExisting(history.Running))
		h := <-waiting
		if h.fails(t, "the waiting reader", client.ErrReplaced); len(h.all) != 3 {
			t.Errorf("the waiting reader got %v", h.all)
		}
		again := w.hear(c, id)
		again.is(t, "a new reader", next.text())
		w.hear(c, id, client.After(h.last())).fails(t, "the old cursor", client.ErrCursor)
		w.hear(first.Client(), id).fails(t, "the old handle", client.ErrReplaced)
		if _, err := first.Client().Streams(t.Context(), id); !errors.Is(err, client.ErrReplaced) {
			t.Errorf("the streams of the old handle: %v", err)
		}
		_, err := c.Restart(t.Context(), id, client.AllowRepeats())
		w.must(err)
		w.hear(c, id).is(t, "a reader after a restart", next.text())
		w.hear(c, id, client.After(again.all[0].Cursor)).fails(t, "a cursor from before the restart", client.ErrCursor)
	})
}

// A reader must not take the part that it got for the whole.
func TestPurgeWhileReading(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 20, LineBytes: 20_000}, w.via("b")
		for want, then := range map[error]func(){client.ErrNotFound: func() {}, client.ErrReplaced: func() { w.perform(c, "s", p) }} {
			h := w.perform(c, map[error]string{client.ErrNotFound: "r", client.ErrReplaced: "s"}[want], p)
			_, err := h.Result(t.Context())
			w.must(err)
			var got heard
			for it, err := range client.Read(w.within(time.Minute), c, h.ID(), verses) {
				if got.all, got.err = append(got.all, it), err; len(got.all) == 1 {
					_, err := h.Purge(t.Context())
					w.must(err)
					then()
				}
			}
			got.fails(t, "the reader", want)
		}
	})
}

func TestEncryptedStream(t *testing.T) {
	codec, _ := keyFiles(t)
	inTheatre(t, func(t *testing.T, w *theatre) {
		p, c := poem{Lines: 3}, w.via("b", client.WithCodec(codec))
		id := w.perform(c, "r", p).ID()
		w.hear(c, id).is(t, "a reader with the key", p.text())
		if h := w.hear(w.via("b"), id); len(h.all) > 0 || !errors.As(h.err, new(*reprise.PayloadError)) {
			t.Errorf("a reader without the key got %v, %v", h.all, h.err)
		}
		for opens, c := range map[bool]*client.Client{false: c, true: c.Decrypted()} {
			var plain []string
			for it, err := range c.ReadStream(t.Context(), id, verses.Name()) {
				if w.must(err); !it.Value.Encrypted() {
					plain = append(plain, strings.Trim(string(it.Value), `"`))
				}
			}
			if opens && !slices.Equal(plain, p.text()) || !opens && plain != nil {
				t.Errorf("with Decrypted=%v, these items are plain: %q", opens, plain)
			}
		}
	}, reprise.WithCodec(codec))
}

func TestStreamsAfterRestore(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		short, long, c := poem{Lines: 3}, poem{Lines: 200}, w.via("b")
		ended, running := w.perform(c, "r", short).ID(), w.perform(c, "s", long).ID()
		time.Sleep(time.Second) // simulated; until a part is written
		early := w.hear(c, running, client.NoWait())
		backup, _, _ := w.backUp(w.nodes["a"])
		late := w.hear(c, running)
		for _, name := range []string{"a", "b", "c"} {
			w.kill(name)
		}
		time.Sleep(2 * testDeathDelay) // until the members are gone
		w.restore("d", backup)
		w.open("d")
		c = w.via("d")

		w.hear(c, ended).is(t, "the reader of an ended instance", short.text())
		rest := w.hear(c, running, client.After(early.last()))
		resumed := heard{append(early.all, rest.all...), rest.err}
		if resumed.is(t, "a reader from before the backup", long.text()); resumed.retractions() != 1 {
			t.Errorf("the attempt that the backup cut had %d retractions", resumed.retractions())
		}
		w.hear(c, running, client.After(late.all[190].Cursor)).fails(t, "a cursor from after the backup", client.ErrCursor)
	})
}

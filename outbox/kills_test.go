//go:build long

package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestThreeNodesThroughKills(t *testing.T) {
	dose.FullOnly(t, "waits for elections in real time")
	onDialects(t, func(t *testing.T, dialect Dialect) {
		d := newDatabase(t, dialect)
		nodes := reprisetest.Start(t, newRegistry(), reprisetest.Nodes(3), reprisetest.Keep())
		r := d.rig(t, nodes.Client())
		for range 3 {
			r.relay()
		}
		w := r.write()
		for _, key := range journalKeys {
			w.awaitProgress()
			victim := nodes.Leader(journal.Key(key).ID())
			nodes.Kill(victim)
			w.awaitProgress()
			nodes.Restart(victim)
		}
		w.awaitProgress()
		nodes.Crash()
		w.awaitProgress()
		w.check()
	})
}

func TestRelayProcessesAreKilled(t *testing.T) {
	dose.ProofOnly(t, "starts many processes")
	onDialects(t, func(t *testing.T, dialect Dialect) {
		d := newDatabase(t, dialect)
		node := startNode(t, cluster.Config{})
		r := d.rig(t, node.Client())
		w := r.write()
		var started atomic.Int64
		var copies sync.WaitGroup
		for range 3 {
			copies.Go(func() {
				for range 4 {
					for _, death := range []string{beforeDelivery, afterDelivery, anyTime} {
						// Each relay finds the claims of all earlier ones expired, also of those that still run.
						ahead := time.Duration(started.Add(1)) * claimTime
						if err := (relayProcess{d, node.APIAddr(), ahead, death}).run(t); err != nil {
							t.Errorf("the relay that dies %s: %v", death, err)
							return
						}
					}
				}
			})
		}
		copies.Wait()
		w.stop()
		r.after(time.Hour)
		r.relay()
		w.check()
	})
}

// relayVariable makes the test program a relay. Its value is a [relayProcess] as JSON.
const relayVariable = "REPRISE_TEST_RELAY"

func TestMain(m *testing.M) {
	if config := os.Getenv(relayVariable); config != "" {
		fmt.Fprintln(os.Stderr, "the relay has ended:", relayMain(config))
		os.Exit(1)
	}
	m.Run()
}

// When a relay is killed.
const beforeDelivery, afterDelivery, anyTime = "before a delivery", "after a delivery", "at any time"

// relayProcess is a relay that runs until it is killed.
type relayProcess struct {
	Database database
	Address  string
	Ahead    time.Duration // its clock
	Death    string
}

// run starts the process, and kills it when it asks for that.
func (p relayProcess) run(t *testing.T) error {
	config, err := json.Marshal(p)
	program, pathErr := os.Executable()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program)
	cmd.Env, cmd.Stderr = append(os.Environ(), relayVariable+"="+string(config)), t.Output()
	_, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(err, pathErr, inErr, outErr); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("it has not reached the point of its death: %w", errors.Join(err, cmd.Wait()))
	}
	if p.Death == anyTime {
		time.Sleep(rand.N(50 * time.Millisecond)) // chooses the point
	}
	err = cmd.Process.Kill()
	_ = cmd.Wait() // it says that the process was killed
	return err
}

// relayMain relays until its input ends. After some deliveries, it writes a line to ask for its death.
func relayMain(config string) error {
	var p relayProcess
	if err := json.Unmarshal([]byte(config), &p); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin) // however it ends, the test is gone
	}()
	var left atomic.Int64
	left.Store(1 + rand.Int64N(60))
	c, err := client.Dial([]string{p.Address}, client.WithInterceptor(func(deliver client.Handler) client.Handler {
		return func(attempt context.Context, call *client.Call) (err error) {
			last := call.Operation == "deliver" && left.Add(-1) == 0
			if !last || p.Death != beforeDelivery {
				err = deliver(attempt, call)
			}
			if last {
				fmt.Println()
			}
			if last && p.Death != anyTime {
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
	}))
	if err != nil {
		return err
	}
	box, err := p.Database.open(c, os.Stderr)
	if err != nil {
		return err
	}
	began := time.Now() // the clock runs fast, to outlast the claims of later relays
	box.now = func() time.Time { return began.Add(p.Ahead + 30*time.Since(began)) }
	box.Relay(ctx)
	return ctx.Err()
}

var journalKeys = []string{"a", "b", "c"}

// writer runs transactions, of which some roll back. Each has a number. It starts a sentence, raises its words, and
// notes the number in all journals.
//
// With PostgreSQL, an even transaction stays open while the next one is written and committed. So only the even ones
// have an order among themselves, and the odd ones.
type writer struct {
	rig
	stop                  func() // returns when no transaction is open
	committed, rolledBack []int  // belong to the goroutine until it is stopped
}

// maxBacklog is how many rows may wait before the writer does.
const maxBacklog = 200

func (r rig) write() *writer {
	w, ended := &writer{rig: r}, make(chan struct{})
	ctx, cancel := context.WithCancel(r.Context())
	go func() {
		defer close(ended)
		for n := 2; ctx.Err() == nil; {
			rows, err := r.box.Waiting(context.Background(), 0, maxBacklog)
			if err == nil && len(rows) < maxBacklog {
				err, n = w.pair(n), n+2
			}
			if err != nil {
				r.Errorf("write: %v", err)
				return
			}
			time.Sleep(5 * time.Millisecond) // lets relays get the lock of SQLite
		}
	}()
	w.stop = func() { cancel(); <-ended }
	r.Cleanup(w.stop)
	return w
}

// pair runs the transactions n and n+1.
func (w *writer) pair(n int) error {
	second := func() error { return w.transaction(n+1, func() error { return nil }) }
	if w.box.dialect == SQLite { // it has one writer at a time
		return errors.Join(w.transaction(n, func() error { return nil }), second())
	}
	return w.transaction(n, func() error {
		defer time.Sleep(rand.N(30 * time.Millisecond)) // lets relays deliver the rows with the higher IDs
		return second()
	})
}

func sentenceID(n int) history.InstanceID { return history.InstanceID(fmt.Sprint("sentence-", n)) }

// transaction calls meanwhile when it has written its rows.
func (w *writer) transaction(n int, meanwhile func() error) error {
	ctx, undo := context.Background(), errors.New("undo")
	err := w.box.inTransaction(ctx, nil, func(tx *sql.Tx) error {
		_, err := Run(ctx, w.box, tx, sentence, "", client.WithID(sentenceID(n)))
		for _, text := range strings.Split("ab.", "") {
			err = errors.Join(err, Raise(ctx, w.box, tx, sentenceID(n), word, text))
		}
		for _, key := range journalKeys {
			err = errors.Join(err, Signal(ctx, w.box, tx, journal.Key(key), note, n))
		}
		if err = errors.Join(err, meanwhile()); err == nil && n%5 == 0 {
			return undo
		}
		return err
	})
	switch err {
	case nil:
		w.committed = append(w.committed, n)
	case undo:
		w.rolledBack, err = append(w.rolledBack, n), nil
	}
	return err
}

// awaitProgress returns when each journal has got further numbers.
func (w *writer) awaitProgress() {
	w.Helper()
	for _, key := range journalKeys {
		for enough, began := len(w.noted(key))+3, time.Now(); len(w.noted(key)) < enough; {
			if time.Since(began) > time.Minute {
				w.Fatalf("the journal %s gets nothing", key)
			}
			time.Sleep(10 * time.Millisecond) // an entity tells nobody of a change
		}
	}
}

// check stops the writer, and compares the cluster with its transactions. A relay must run.
func (w *writer) check() {
	w.Helper()
	w.stop()
	w.drained()
	w.refused() // the second copy of a start or of a full stop would be refused
	only := func(all []int, parity int) []int {
		return slices.DeleteFunc(slices.Clone(all), func(n int) bool { return n%2 != parity })
	}
	for _, key := range journalKeys {
		got := w.noted(key)
		if !slices.Equal(only(got, 0), only(w.committed, 0)) || !slices.Equal(only(got, 1), only(w.committed, 1)) || w.box.dialect == SQLite && !slices.IsSorted(got) {
			w.Errorf("the journal %s has\n%v, and committed are\n%v", key, got, w.committed)
		}
	}
	for _, n := range w.committed {
		if out, err := client.Attach(w.c, sentence, sentenceID(n)).Result(w.Context()); err != nil || out != "ab." {
			w.Errorf("sentence %d is %q, %v", n, out, err)
		}
	}
	for _, n := range w.rolledBack {
		if _, err := w.c.Status(w.Context(), sentenceID(n)); !errors.Is(err, client.ErrNotFound) {
			w.Errorf("sentence %d was rolled back: %v", n, err)
		}
	}
	w.Logf("%d transactions were committed, and %d rolled back", len(w.committed), len(w.rolledBack))
}

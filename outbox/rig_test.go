//go:build long

package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/raftlog"
	"github.com/reprise-run/reprise/reprisetest"
)

// postgresVariable names a database in which the tests may create tables. .ci/run sets it.
const postgresVariable = "REPRISE_TEST_POSTGRES"

// bouncerVariable names one behind PgBouncer in transaction mode, whose default isolation is serializable.
const bouncerVariable = "REPRISE_TEST_PGBOUNCER"

// bounced asks [newDatabase] for that one.
const bounced Dialect = "pgbouncer"

var (
	echo     = reprise.NewOrchestrator[string, string]("echo")
	waiter   = reprise.NewOrchestrator[string, string]("waiter")
	sentence = reprise.NewOrchestrator[string, string]("sentence") // appends words until a full stop
	word     = reprise.NewEvent[string]("word")
	journal  = reprise.NewEntity[[]int]("journal")
	note     = reprise.NewOperation[int, []int](journal, "note") // notes a number other than 0, and returns all
)

// rig is an outbox with a database and a node.
type rig struct {
	*testing.T
	box  *Outbox
	node *reprisetest.Node // nil if the test has started the node
	c    *client.Client
}

// onDatabases runs a test with SQLite and, if there is one, with PostgreSQL.
func onDatabases(t *testing.T, test func(rig), opts ...reprise.RegistryOption) {
	onDialects(t, func(t *testing.T, dialect Dialect) { test(newRig(t, dialect, opts...)) })
}

func onDialects(t *testing.T, test func(*testing.T, Dialect)) {
	for _, dialect := range []Dialect{SQLite, PostgreSQL, bounced} {
		t.Run(string(dialect), func(t *testing.T) { test(t, dialect) })
	}
}

func newRig(t *testing.T, dialect Dialect, opts ...reprise.RegistryOption) rig {
	d := newDatabase(t, dialect)
	node := reprisetest.Start(t, newRegistry(opts...))
	r := d.rig(t, node.Client())
	r.node = node
	return r
}

// database says where the tables of a test are. Other processes get it as JSON.
type database struct {
	Dialect       Dialect
	Source, Table string
}

var drivers = map[Dialect]string{PostgreSQL: "pgx", SQLite: "sqlite"}

// newDatabase skips the test if there is no such database.
func newDatabase(t *testing.T, dialect Dialect) database {
	variable := postgresVariable
	if dialect == bounced {
		dialect, variable = PostgreSQL, bouncerVariable
	}
	d := database{dialect, os.Getenv(variable), "t" + strings.ToLower(rand.Text())}
	if dialect == SQLite {
		d.Source = "file:" + filepath.Join(t.TempDir(), "db") + "?_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)&_pragma=synchronous(off)"
	} else if d.Source == "" {
		t.Skip(variable + " is not set") // the server is optional
	}
	return d
}

func (d database) open(c *client.Client, log io.Writer) (*Outbox, error) {
	db, err := sql.Open(drivers[d.Dialect], d.Source)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	return New(db, d.Dialect, c, WithTable(d.Table), WithPollInterval(10*time.Millisecond), WithLogger(slog.New(slog.NewTextHandler(log, nil))))
}

// rig creates the tables, and drops them when the test ends.
func (d database) rig(t *testing.T, c *client.Client) rig {
	box, err := d.open(c, t.Output())
	r := rig{T: t, box: box, c: c}
	r.must(err)
	t.Cleanup(func() { r.must(box.db.Close()) })
	r.must(box.CreateTables(t.Context()))
	t.Cleanup(func() {
		for _, table := range []string{"{rows}", "{results}"} {
			_, err := box.exec(context.Background(), "DROP TABLE "+table)
			r.must(err)
		}
	})
	return r
}

// startNode starts a node that listens on a port, and stops it when the test ends.
func startNode(t *testing.T, config cluster.Config, opts ...reprise.RegistryOption) *embedded.Node {
	t.Helper()
	config.Name, config.APIAddr, config.Partitions = "n1", "127.0.0.1:0", 2
	config.DataDir = cmp.Or(config.DataDir, t.TempDir())
	config.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	config.TuneRaft = func(c *raftlog.Config) { // a single node need not wait for others
		const pace = 50 * time.Millisecond
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = pace, pace, pace
	}
	node, err := embedded.Start(t.Context(), config, newRegistry(opts...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return node
}

var shout = reprise.NewActivity[string, string]("shout")

func newRegistry(opts ...reprise.RegistryOption) *reprise.Registry {
	registry := reprise.NewRegistry(opts...)
	reprise.Bind(registry, echo, func(_ *reprise.Orchestration, in string) (string, error) { return in, nil })
	reprise.Bind(registry, shout, func(_ context.Context, in string) (string, error) { return in + "!", nil })
	reprise.Bind(registry, waiter, func(o *reprise.Orchestration, _ string) (string, error) { return word.Await(o) })
	reprise.Bind(registry, note, func(_ *reprise.EntityContext, all *[]int, n int) ([]int, error) {
		if n != 0 {
			*all = append(*all, n)
		}
		return *all, nil
	})
	reprise.Bind(registry, sentence, func(o *reprise.Orchestration, all string) (string, error) {
		for !strings.HasSuffix(all, ".") {
			next, err := word.Await(o)
			if err != nil {
				return "", err
			}
			all += next
		}
		return all, nil
	})
	return registry
}

func (r rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r rig) commit(do func(*sql.Tx) error) {
	r.Helper()
	r.must(r.box.inTransaction(r.Context(), nil, do))
}

// relay runs a relay until the test ends.
func (r rig) relay() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.box.Relay(r.Context())
	}()
	r.Cleanup(func() { <-ended })
}

// tryDue makes an attempt for each row that is due, as a relay does.
func (r rig) tryDue() {
	r.Helper()
	r.box.firstTimeout = attemptTimeout // the machine may be busy
	r.must(r.box.takeTurn(r.Context(), false, session.findIndex))
	r.settle(r.box.newLine("TRUE"))
}

// dropIndex leaves the table of release 0.4.
func (r rig) dropIndex() {
	_, err := r.box.exec(r.Context(), `DROP INDEX {lanes}`)
	r.must(err)
}

// onTables runs a test on each database, with the optional index and without it.
func onTables(t *testing.T, test func(rig)) {
	t.Run("index", func(t *testing.T) { onDatabases(t, test) })
	t.Run("none", func(t *testing.T) {
		onDatabases(t, func(r rig) {
			r.dropIndex()
			test(r)
		})
	})
}

// settle polls once, and returns when the line has nothing left to do.
func (r rig) settle(l *line) {
	r.Helper()
	if r.box.target.Load().unknown != nil {
		r.must(r.box.follow(r.Context()))
	}
	for l.asked = true; l.hasWork(); l.gather(nil) {
		r.must(l.round(r.Context()))
		l.nextSweep = time.Now().Add(time.Hour)
	}
}

// alone returns a transaction that commits each statement.
func (r rig) alone() Tx { return struct{ Tx }{r.box.db} }

// claim claims one row.
func (r rig) claim(id int64) *claimed {
	r.Helper()
	var begun []*delivery
	r.must(r.box.takeTurn(r.Context(), true, func(s session) (err error) {
		begun, _, err = s.claim([]int64{id}, 1, 1)
		return err
	}))
	return begun[0].rows[0]
}

// refused returns the refused rows, and fails the test unless their reasons contain these texts.
func (r rig) refused(reasons ...string) []Row {
	r.Helper()
	rows, err := r.box.Refused(r.Context(), 0, 10)
	r.must(err)
	if !slices.EqualFunc(rows, reasons, func(row Row, reason string) bool { return strings.Contains(row.Reason, reason) }) {
		r.Fatalf("refused: %+v; want %q", rows, reasons)
	}
	return rows
}

// drained returns when no row waits.
func (r rig) drained() {
	r.Helper()
	for began := time.Now(); ; {
		rows, err := r.box.Waiting(r.Context(), 0, 3)
		r.must(err)
		if len(rows) == 0 {
			return
		}
		if time.Since(began) > time.Minute {
			r.Fatalf("rows still wait: %+v", rows)
		}
		time.Sleep(5 * time.Millisecond) // the database tells nobody of a change
	}
}

// sendAndDie does what a relay does that is killed before it records the outcome of the oldest row.
func (r rig) sendAndDie(id int64) *claimed {
	r.Helper()
	c := r.claim(id)
	r.must(r.c.Deliver(r.Context(), c.request, c.receipt))
	return c
}

// after sets the clock of the outbox. No relay may run.
func (r rig) after(d time.Duration) { r.box.now = func() time.Time { return time.Now().Add(d) } }

// noted returns what an entity has got so far.
func (r rig) noted(key string) []int {
	r.Helper()
	all, err := client.CallEntity(r.Context(), r.c, journal.Key(key), note, 0)
	r.must(err)
	return all
}

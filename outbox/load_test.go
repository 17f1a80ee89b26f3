//go:build long

package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// countingConnector counts the connections that it opens.
type countingConnector struct {
	deafConnector
	opened *atomic.Int64
}

func (c countingConnector) Connect(context.Context) (driver.Conn, error) {
	c.opened.Add(1)
	return c.inner.Open(c.source)
}

// Copies with default settings deliver a backlog, while the service writes.
func TestSessions(t *testing.T) {
	dose.FullOnly(t, "starts thousands of instances")
	for _, copies := range []int64{1, 8} {
		t.Run(fmt.Sprint(copies), func(t *testing.T) {
			onDialects(t, func(t *testing.T, dialect Dialect) {
				d := newDatabase(t, dialect)
				d.Source = strings.Replace(d.Source, "synchronous(off)", "synchronous(full)&_txlock=immediate", 1)
				r := d.rig(t, newRig(t, SQLite).c)
				r.commit(func(tx *sql.Tx) (all error) {
					for range 500 {
						_, err := Run(t.Context(), r.box, tx, echo, "")
						all = errors.Join(all, err)
					}
					return all
				})
				var opened atomic.Int64
				var relays sync.WaitGroup
				defer relays.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				began, slowest := time.Now(), time.Duration(0)
				for range copies {
					db := sql.OpenDB(countingConnector{deafConnector{r.box.db.Driver(), d.Source}, &opened})
					t.Cleanup(func() { db.Close() })
					box, err := New(db, d.Dialect, r.c, WithTable(d.Table), WithLogger(r.box.log))
					r.must(err)
					relays.Go(func() { box.Relay(ctx) })
				}
				for n, left := 0, 1; left > 0; n++ {
					time.Sleep(10 * time.Millisecond) // the pace of the service
					write := time.Now()
					_, err := r.box.exec(ctx, `INSERT INTO {results} (activity, step, created) VALUES ($1, '', 0)`, fmt.Sprint(n))
					slowest = max(slowest, time.Since(write))
					rows, listErr := r.box.Waiting(ctx, 0, 1)
					r.must(errors.Join(err, listErr))
					left = len(rows)
				}
				t.Logf("%d sessions in %v; the slowest write took %v", opened.Load(), time.Since(began), slowest)
				if opened.Load() > copies {
					t.Error("a copy has opened more than one session")
				}
			})
		})
	}
}

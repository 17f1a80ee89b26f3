package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strings"
)

// Dialect is the kind of a database.
type Dialect string

// The dialects. SQLite must be of version 3.35 or later.
const (
	PostgreSQL Dialect = "postgresql"
	SQLite     Dialect = "sqlite"
)

var tableName = regexp.MustCompile(`^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,47}$`)

// Times are milliseconds since 1970. An ID is never used again, because a slow relay may still refer to it.
// The required indexes are constraints: CREATE INDEX IF NOT EXISTS would wait for all open transactions, at each start.
const (
	rowsTable = `CREATE TABLE IF NOT EXISTS {rows} (
	id        {id},
	receipt   TEXT NOT NULL,
	created   BIGINT NOT NULL,
	operation TEXT NOT NULL,
	task_hub  TEXT NOT NULL,
	instance  TEXT NOT NULL,
	name      TEXT NOT NULL,
	message   {bytes} NOT NULL,
	sent      BIGINT,
	due       BIGINT NOT NULL DEFAULT 0,
	attempts  BIGINT NOT NULL DEFAULT 0,
	refused   SMALLINT NOT NULL DEFAULT 0,
	reason    TEXT NOT NULL DEFAULT '',
	UNIQUE (refused, id),
	UNIQUE (task_hub, instance, refused, id)
)`
	resultsTable = `CREATE TABLE IF NOT EXISTS {results} (
	activity TEXT NOT NULL,
	step     TEXT NOT NULL,
	created  BIGINT NOT NULL,
	result   {bytes},
	PRIMARY KEY (activity, step),
	UNIQUE (created, activity, step)
)`
	// laneIndex is optional. On PostgreSQL it is created only together with the tables.
	laneIndex = `CREATE INDEX IF NOT EXISTS %s ON %s (` + lane + `, id) WHERE refused = 0 AND %s`
)

// Schema returns the statements that create the tables and an optional index, for a tool that migrates the database.
//
// Without the index, each batch of starts into a queue reads all older waiting rows, and starts can be late. On
// PostgreSQL, [Outbox.CreateTables] does not add it to a table that exists. Add it yourself, with the name of your
// table and _lanes:
//
//	CREATE INDEX CONCURRENTLY reprise_outbox_lanes ON reprise_outbox (substr(receipt, 1, 25), id)
//		WHERE refused = 0 AND receipt LIKE '+%';
func (b *Outbox) Schema() []string {
	types := strings.NewReplacer("{id}", "BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "{bytes}", "BYTEA")
	if b.dialect == SQLite {
		types = strings.NewReplacer("{id}", "INTEGER PRIMARY KEY AUTOINCREMENT", "{bytes}", "BLOB")
	}
	// The schema belongs to the table in PostgreSQL, and to the index in SQLite.
	_, table := b.splitTable()
	index := fmt.Sprintf(laneIndex, b.either(`"`+table+`_lanes"`, `{lanes}`), b.either(`{rows}`, `"`+table+`"`), inLane)
	return []string{b.sql(types.Replace(rowsTable)), b.sql(types.Replace(resultsTable)), b.sql(index)}
}

// splitTable returns the quoted schema with its dot, if there is one, and the name of the table.
func (b *Outbox) splitTable() (prefix, table string) {
	if schema, table, ok := strings.Cut(b.table, "."); ok {
		return `"` + schema + `".`, table
	}
	return "", b.table
}

// findIndex notes whether the table has [laneIndex].
func (s session) findIndex() error {
	prefix, table := s.splitTable()
	found, err := s.ids(s.either(`SELECT 1 FROM pg_index WHERE indexrelid = to_regclass('{lanes}') AND indisvalid`,
		`SELECT 1 FROM `+prefix+`sqlite_master WHERE type = 'index' AND name = '`+table+`_lanes'`))
	s.indexed = len(found) > 0
	return err
}

// CreateTables creates the tables that are missing. All copies of a service may call it at the same time.
func (b *Outbox) CreateTables(ctx context.Context) error {
	statements := b.Schema()
	if b.dialect == PostgreSQL { // there, one of two concurrent creations fails
		statements = append([]string{`SELECT pg_advisory_xact_lock(hashtext('reprise outbox'))`}, statements...)
	}
	err := b.inTransaction(ctx, nil, func(tx *sql.Tx) error {
		if b.dialect == PostgreSQL { // there, CREATE needs its privilege even if the table exists
			var exist bool
			err := tx.QueryRowContext(ctx, b.sql(`SELECT to_regclass('{rows}') IS NOT NULL AND to_regclass('{results}') IS NOT NULL`)).Scan(&exist)
			if err != nil || exist {
				return err
			}
		}
		for _, s := range statements {
			if _, err := tx.ExecContext(ctx, s); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("outbox: create the table %s: %w", b.table, err)
	}
	return nil
}

// sql completes a statement for the tables and the dialect. SQLite takes $1 for a name, and ?1 for a position.
func (b *Outbox) sql(statement string) string {
	table := strings.Replace(b.table, ".", `"."`, 1)
	statement = strings.ReplaceAll(statement, "{rows}", `"`+table+`"`)
	statement = strings.ReplaceAll(statement, "{results}", `"`+table+`_results"`)
	statement = strings.ReplaceAll(statement, "{lanes}", `"`+table+`_lanes"`)
	if b.dialect == SQLite {
		return strings.ReplaceAll(statement, "$", "?")
	}
	return statement
}

// isWaiting is the condition for a row that waits. The sum keeps the database from the index on refused.
const isWaiting = `refused + 0 = 0`

// lastID is above all IDs.
const lastID = "9223372036854775807"

// span returns the condition for the rows with one value of refused, whose IDs are above after and up to last. With ORDER
// BY refused, id, its form keeps PostgreSQL from walking through the primary key, where most rows are kept ones.
func (b *Outbox) span(refused int64, after, last string) string {
	return fmt.Sprintf(b.either(`(refused, id) > (%[1]d, %[2]s) AND (refused, id) <= (%[1]d, %[3]s)`,
		`refused = %[1]d AND id > %[2]s AND id <= %[3]s`), refused, after, last)
}

// either returns the text for the dialect.
func (b *Outbox) either(postgres, sqlite string) string {
	if b.dialect == SQLite {
		return sqlite
	}
	return postgres
}

// inTransaction commits what do does, unless that fails or panics.
func (b *Outbox) inTransaction(ctx context.Context, opts *sql.TxOptions, do func(*sql.Tx) error) error {
	tx, err := b.db.BeginTx(ctx, opts)
	if err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // if it fails, there is no commit either
	if err := do(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// asText returns a text that all databases can store.
func asText(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

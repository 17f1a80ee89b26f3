// Package outbox starts orchestrations, raises events and signals entities inside a transaction of your own
// database. A request takes effect once if the transaction commits, and never if it does not.
//
//	box, err := outbox.New(db, outbox.PostgreSQL, c)
//	err = box.CreateTables(ctx)
//	go box.Relay(ctx) // on every copy of the service
//
//	id, err := outbox.Run(ctx, box, tx, Fulfil, order)
//	err = tx.Commit()
//
// The request is a row in a table. A relay delivers the row with a [client.Receipt], and deletes it days later. For the
// other direction, [Once] lets an activity change the database exactly once.
//
// The package imports no driver. See docs/develop/outbox.md.
//
// # Databases
//
// On PostgreSQL, the relay's transactions are READ COMMITTED, whatever your default is. They leave nothing in the
// session, so PgBouncer may pool by transaction. Unless your PgBouncer tracks prepared statements, turn them off in
// the driver. With pgx, add default_query_exec_mode=exec to the connection string.
//
// With SQLite, set a busy timeout, and begin transactions as IMMEDIATE. Otherwise a transaction that reads before
// it writes fails with SQLITE_BUSY. With the driver modernc.org/sqlite, add this to the name of the file:
//
//	?_pragma=busy_timeout(5000)&_txlock=immediate
//
// For other databases, store the requests of [client.PrepareRun] and its siblings yourself, and send them with
// [client.Client.Deliver].
//
// # Order
//
// Rows for one instance arrive in the order in which they were written. So do starts with the same queue and key,
// which are delivered one at a time; with reprise.CancelOldest, the later transaction therefore wins. Other rows do
// not wait for each other. Concurrent transactions have no order, unless one waits for the other's lock before it
// writes its row. A run waits for its place in its queue, and not in the table.
//
// # What the guarantee needs
//
// If a relay dies after a delivery, another one delivers the row again after 15 seconds. The cluster keeps a
// receipt for seven days, so that has no effect, even after a purge. The clocks of relays and nodes must agree
// within a day.
//
// If the database loses a commit, its row may have been delivered. If the
// cluster is restored from a backup, the relay delivers the rows of the last six days again, in order and before new ones.
// The backup has the receipts, so only those take effect that it lacks. See [WithKeepDelivered].
//
// Deleting a task hub keeps its receipts, so delivered rows bring nothing back. New starts wait for the deletion,
// and then run.
package outbox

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
// The request is a row in a table. A relay delivers the row with a [client.Receipt], and then deletes it. For the
// other direction, [Once] lets an activity change the database exactly once.
//
// The package imports no driver. See docs/develop/outbox.md.
package outbox

// Package orders has the programs of docs/develop/outbox.md.
package orders

// Package temporal has the programs of docs/start/from-temporal.md.
package temporal

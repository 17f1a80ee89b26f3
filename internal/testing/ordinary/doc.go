// Package ordinary has only tests: small, ordinary programs that rely on the four rules of edition 2, or on the meaning
// of earlier editions. Each runs on a node in simulated time, and is judged by a ledger of its effects.
package ordinary

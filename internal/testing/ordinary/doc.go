// Package ordinary has only tests: small, ordinary programs that rely on the four rules, or on the old rules of
// stored runs. Each runs on a node in simulated time, and is judged by a ledger of its effects.
package ordinary

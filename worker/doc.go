// Package worker runs orchestrators, activities and entities for a cluster, in a program that needs no disk and no port.
//
//	c, err := client.Dial([]string{"reprise:4001"})
//	…
//	err = worker.Run(ctx, c, registry) // until ctx ends; then it finishes its work
//
// The registry and its code are the same as for package embedded, and an instance that began in a node goes on in a
// worker. Start and stop as many workers as you like. For a readiness probe or metrics, use [New].
//
// See docs/develop/go-workers.md.
package worker

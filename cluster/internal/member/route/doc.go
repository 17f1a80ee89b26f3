// Package route brings a request to the leader of a partition, on this node or on another one.
//
// requests.go lists all such requests. An entry there is all that a new one needs: [Router.Serve] answers it,
// and the test of wire names finds it.
//
//	answer, err := route.Start.Invoke(ctx, router, request)
//
// A request is forwarded at most once. If the other node does not lead either, it names the leader that it
// knows, and the [Router] tries again. [Messages] carries the lanes between partitions, and [Ask] calls one
// particular node. [Merged] makes one list of the parts that the partitions have.
package route

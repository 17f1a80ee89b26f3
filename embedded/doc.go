// Package embedded runs a Reprise node inside your program.
//
//	registry := reprise.NewRegistry()
//	reprise.Bind(registry, shop.Fulfil, fulfil)
//	node, err := embedded.Start(ctx, cluster.Config{Name: "n1", DataDir: "data/n1"}, registry)
//	if err != nil {
//		return err
//	}
//	defer node.Stop(context.Background()) // other nodes take over its work
//
//	h, err := client.Run(ctx, node.Client(), shop.Fulfil, order)
//
// This is a cluster of one node. It continues after a restart. For a cluster of three nodes,
// run three copies of the program. Each has its own Name, DataDir and addresses, and all have
// the same
//
//	Join:            []string{"10.0.0.1:4003", "10.0.0.2:4003", "10.0.0.3:4003"}, // gossip addresses
//	BootstrapExpect: 3,
//
// [ConfigFromEnvironment] reads such settings from the variables and the file of "reprise server".
//
// [Start] combines cluster.Start, server.New and client.Dial. Call them yourself if you need
// more control, for example your own listener.
//
// Unlike "reprise server", a node in your program changes neither GOMAXPROCS nor GOGC. GOMAXPROCS also sets how many
// activities run at a time.
package embedded

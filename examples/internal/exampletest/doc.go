// Package exampletest runs an example on three node processes, so that a test can kill one
// of them.
//
// The test binary is also the program of the nodes (see internal/testing/testcluster):
//
//	func TestMain(m *testing.M) { exampletest.Main(m, bind) }
//
// Activities call a web server in the process of the test. It can hold back an answer. The
// step is then done, but the cluster does not know it yet. That is the worst moment to lose
// a node:
//
//	world := exampletest.Serve(t, &outside.Service{})
//	c := exampletest.Start(t, world)
//	charge := world.Hold("/charges")
//	// … start the orchestration …
//	c.Kill(charge.By()) // the node that charged
//	charge.Release()
package exampletest

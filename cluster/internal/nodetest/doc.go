// Package nodetest has the tests that drive whole nodes. Most run a cluster in one process, in simulated time.
//
// testcluster_test.go has the cluster and the functions that its nodes bind. Set CLUSTER_LOG=1 to see what
// the nodes log. A test that needs no node belongs beside the code that it tests.
package nodetest

// Package costs has a test that counts what one run of some workloads of package bench costs: allocations, bytes in the
// log and on the disks, rows and messages. It fails when a count is clearly above its value in testdata/costs.txt.
//
// Three nodes, a client and a Go worker run in one process. They use their real protocols, over connections in memory.
// Time is simulated: a write to a connection takes a fixed time, and nothing else takes any. So the counts depend neither
// on the speed of the machine nor on its load.
package costs

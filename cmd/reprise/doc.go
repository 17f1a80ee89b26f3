// Command reprise runs a node or a local cluster, and is a client of clusters. "reprise
// help" lists the commands and the exit codes.
//
// main.go puts the commands together. They are in four packages below this folder, which do not import each other:
//
//   - internal/instances: orchestrations, activities and entities
//   - internal/flow: queues, limiters and schedules
//   - internal/admin: clusters, task hubs, backups and recovery
//   - internal/nodes: running nodes, and making their files
//
// internal/cli has what they share. The settings of a node are in the module's internal/settings, because embedded
// nodes read them, too. Tests that run a command line are in this package.
package main

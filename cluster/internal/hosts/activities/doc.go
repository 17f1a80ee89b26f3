// Package activities runs activities on the nodes of a cluster.
//
// Each node has both sides. The [Dispatcher] serves the leaders on the node: it gives each
// attempt of an activity to a node with room for it, and notices if that node dies. The
// [Runner] runs attempts for the leaders of all nodes. It keeps to the limits of activities,
// and keeps each result until a leader has recorded it.
package activities

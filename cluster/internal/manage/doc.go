// Package manage answers the calls of clients and operators, on any node. It finds the leaders that a call
// concerns, asks them, and combines their answers. It stores nothing itself.
//
// Each type has one subject, and uses only those above it in this list:
//
//   - [Runs] starts, reads, lists and steers orchestrations and entities.
//   - [Flow] has the schedules, queues and limiters.
//   - [Repairs] rewinds, forks, restarts and retries, one run at a time or as a job. It also previews changes.
//   - [Admin] describes and changes the cluster and its nodes.
//   - [Backups] makes consistent cuts, and reads them.
//   - [Hubs] has the task hubs, and the releases of their workers.
//   - [Diagnosis] says why runs do not move, and what needs a person.
//
// [New] gives each of them the parts of the node that it needs. All are safe for concurrent use.
package manage

// Package rollout follows the releases of Go workers.
//
// [Index] knows which releases run a name, and remembers that while no worker is connected. [Preflight] checks a
// new release against the open instances of its task hub. [Index.Route] says which releases may run an instance, and
// [Index.Judge] whether a canary must stop.
package rollout

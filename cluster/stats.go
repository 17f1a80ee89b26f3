package cluster

import "github.com/reprise-run/reprise/partition/leader"

// Stats are counters of a node since its start.
type Stats struct {
	// Fsyncs is how many fsyncs the stores have done.
	Fsyncs uint64
	// StaleEntries counts log entries that were refused when they were applied, because their
	// leader had lost its leadership.
	StaleEntries uint64
	// StaleWork counts attempts of activities that this node refused to run, because the epoch
	// of their leader was over.
	StaleWork uint64
	// Leading is how many partitions the node leads now, Instances how many
	// instances their leaders have in memory.
	Leading, Instances int
	// Work is what the leaders on this node have done.
	Work Work
}

// Work counts what leaders have done.
type Work struct {
	Turns         uint64 // episodes recorded, and ends made by the server
	Entries       uint64 // proposed
	EntryBytes    uint64 // proposed
	StaleResults  uint64 // results of activities refused as stale
	LateEpisodes  uint64 // episodes that came back to an instance that had ended
	EarlyEpisodes uint64 // that Go workers sent with a result, which saved a trip
	Parked        uint64 // times that an instance was parked
}

func (w *Work) add(s leader.Stats) {
	w.Turns += s.Turns
	w.Entries += s.Entries
	w.EntryBytes += s.EntryBytes
	w.StaleResults += s.StaleResults
	w.LateEpisodes += s.LateEpisodes
	w.EarlyEpisodes += s.EarlyEpisodes
	w.Parked += s.Parked
}

// Stats returns the node's counters.
func (n *Node) Stats() Stats {
	s := Stats{Fsyncs: n.host.Fsyncs(), StaleEntries: n.host.SkippedWrites(), StaleWork: n.hosts.Runner.StaleWork()}
	now, all := n.replicas.Stats()
	for _, l := range now {
		s.Leading++
		s.Instances += l.Instances
	}
	for _, l := range all {
		s.Work.add(l)
	}
	return s
}

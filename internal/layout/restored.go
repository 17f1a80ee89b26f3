package layout

// Restored returns the first layout of a cluster that continues from a backup: with the partitions
// of the old cluster, with one node, and without settings. It has the format level of the backup until that
// node starts. Error: [TooOldError].
func Restored(cluster string, node Node, level int, partitions []Partition) (*Layout, error) {
	if level > FormatLevel {
		return nil, &TooOldError{level, FormatLevel}
	}
	l := &Layout{Cluster: cluster, Version: 1, FormatLevel: level, Nodes: []Node{node}, Partitions: partitions}
	l.place()
	return l, l.Check()
}

// Resumed returns the layout of a cluster that is not paused; l itself if it is not.
func (l *Layout) Resumed() *Layout {
	return l.with(func(next *Layout) { next.Paused = false })
}

package cluster

// ClusterID returns the ID of the node's cluster. It is empty while the node belongs to none.
func (n *Node) ClusterID() string {
	if l := n.layouts.Current(); l != nil {
		return l.Cluster
	}
	return ""
}

package leader

// An instance with work keeps the payloads from which its next ones may differ. Without them, a turn reads them from
// the state. They count in the node's pool for loaded instances, and never fill more than half of it.

// trimPayloads drops the cached payloads for which the node has no room.
func (is *instances) trimPayloads(in *loadedInstance) {
	if in.payloads.Bytes() == 0 {
		return
	}
	is.recount(in)
	pool := is.cfg.Memory.Instances
	if over := pool.Used() + is.bytes - is.reported - pool.Size()/2; over > 0 {
		in.payloads.Trim(in.payloads.Bytes() - int(over))
		is.recount(in)
	}
}

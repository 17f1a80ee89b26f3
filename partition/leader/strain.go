package leader

// strainedPart is the part of a queue that must be full for a leader to be strained: an eighth.
const strainedPart = 8

// Strained reports whether the leader is on its way to [api.ErrOverloaded]. Then callers should spare it
// all work that is not needed.
func (l *Leader) Strained() bool {
	// Instances also wait while the disk is full or the cluster is paused or frozen. Then no episode runs, and less work does not help.
	s, limits := l.Stats(), &l.loop.cfg.Limits
	return s.Runnable > limits.Runnable/strainedPart && !l.loop.readers.disksFull() && !l.loop.readers.paused() && !l.loop.readers.inFreeze.Load() ||
		s.Inputs > limits.Requests/strainedPart || l.loop.inputs.strained()
}

// strained reports whether many requests or results wait.
func (q *inputQueue) strained() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	many := func(kind inputKind) bool { return q.counts[kind] > q.limits[kind]/strainedPart }
	return many(requestInputs) || many(resultInputs)
}

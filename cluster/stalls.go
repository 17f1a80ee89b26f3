package cluster

// watchStalls lets work begin again after the process has stood still.
func (n *Node) watchStalls() {
	if n.goCode.Stalls == nil {
		return
	}
	n.tasks.Go(func() {
		n.goCode.Stalls.Run(n.ctx, func() {
			n.log.Warn("the process stood still for some seconds; it began no work until it had caught up")
			n.runner.CaughtUp()
		})
	})
}

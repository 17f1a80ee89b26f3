package dispatch

// WatchStalls lets work begin again after the process has stood still.
func (h *Hosts) WatchStalls() {
	if h.GoCode.Stalls == nil {
		return
	}
	h.cfg.Tasks.Go(func() {
		h.GoCode.Stalls.Run(h.ctx, func() {
			h.log.Warn("the process stood still for some seconds; it began no work until it had caught up")
			h.Runner.CaughtUp()
		})
	})
}

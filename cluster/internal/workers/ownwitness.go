package workers

import (
	"fmt"

	"github.com/vmihailenco/msgpack/v5"
)

// The only node of a cluster has no witnesses. So it stores its slow attempts, and its next process is their witness.

// SlowAttemptsFile has them in a data directory, as a roster.
const SlowAttemptsFile = "slow-attempts"

// storeSlowAttempts is called after the slow attempts may have changed.
func (p *Pool) storeSlowAttempts() {
	if p.cfg.StoreIfAlone == nil {
		return
	}
	p.storing.Lock()
	defer p.storing.Unlock()
	p.mu.Lock()
	r := roster{Node: p.cfg.Self, Process: p.cfg.Process, SlowAttempts: p.slowAttempts}
	p.mu.Unlock()
	b, err := msgpack.Marshal(r)
	if err == nil {
		err = p.cfg.StoreIfAlone(SlowAttemptsFile, b)
	}
	if err != nil {
		p.cfg.Log.Warn("could not store which activities workers run; these may run again after a restart", "error", err)
	}
}

// WitnessStored takes what an earlier process of this node has written to [SlowAttemptsFile]. The grace of the workers begins now.
func (d *Directory) WitnessStored(content []byte) error {
	var r roster
	if err := msgpack.Unmarshal(content, &r); err != nil {
		return fmt.Errorf("decode slow attempts: %w", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.witnessAttempts(r)
	d.limitAttempts(nil)
	return nil
}

package leader

import (
	"bytes"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// RetryOnWorkers offers the instances that are parked without code to workers again. It does not block.
func (l *Leader) RetryOnWorkers() { l.loop.setFlags(func(f *flags) { f.workers = true }) }

// workerScan tries the instances again that are parked without code, if a worker runs their name. A worker
// serves only one task hub, and may refuse single instances. So the first instance of a name says nothing about
// the others, as it does for Go programs.
type workerScan struct {
	*base
	instances *instances
	lines     *workerLines
	// If hub is set, the scan is only for its instances with the name and the version in only.
	hub  history.TaskHub
	only partition.Parked

	next  []byte // where the next page begins; nil: no scan is under way
	again bool   // another scan follows, so that frequent changes do not keep this one from its end
}

// plan plans a scan, if there are workers at all.
func (ws *workerScan) plan() {
	if ws.cfg.Workers == nil || !ws.cfg.Workers.Any() {
		return
	}
	if ws.again = ws.next != nil; !ws.again {
		ws.next, _ = ws.keys()
	}
}

func (ws *workerScan) keys() (from, to []byte) {
	if ws.hub == "" {
		return partition.ParkedRange(ws.cfg.Partition, partition.Unbound)
	}
	return partition.ParkedNameRange(ws.cfg.Partition, ws.only)
}

// due: few instances are tried at a time, so that others need not wait behind them.
func (ws *workerScan) due() time.Duration {
	return dueIf(ws.next != nil && ws.instances.retried == 0 && !ws.instances.manyRest())
}

// retryPage tries the next page of instances.
func (ws *workerScan) retryPage() error { return ws.retryUpTo(ws.cfg.Limits.Episodes) }

func (ws *workerScan) retryUpTo(most int) error {
	_, to := ws.keys()
	var refs []api.InstanceRef
	next, err := ws.state.Page(ws.next, to, func(key, _ []byte) (bool, error) {
		addr, p, err := partition.ParseParkedKey(bytes.Clone(key))
		if err == nil && ws.cfg.Workers.Wants(workOf(addr, p.Name, p.Version)) && (addr.Hub == ws.hub || ws.hub == "" && !ws.lines.postpone(addr, p)) {
			ref := api.InstanceRef{Hub: addr.Hub, ID: addr.ID}
			if in := ws.instances.loaded[ref]; in == nil || !in.inLine || !in.wantsTurn {
				refs = append(refs, ref)
			}
		}
		return len(refs) < most, err
	})
	if err != nil {
		return err
	}
	for _, ref := range refs {
		in, err := ws.instances.load(ref)
		if err != nil {
			return err
		}
		if in.record != nil && in.record.Parked.Cause == partition.Unbound && !in.record.IsSuspended() {
			ws.instances.retry(in)
		}
	}
	if ws.next = next; next == nil && ws.again {
		ws.plan()
	}
	return nil
}

// workOf returns the code that an instance needs.
func workOf(a partition.Address, name, version string) history.Work {
	if a.ID.IsEntity() {
		return history.Work{Hub: a.Hub, Kind: history.EntityWork, Name: strings.TrimPrefix(name, "@")}
	}
	return history.Work{Hub: a.Hub, Kind: history.OrchestratorWork, Name: name, Version: version}
}

// activityWork returns the code that a pending activity needs.
func activityWork(hub history.TaskHub, a *partition.Activity) history.Work {
	return history.Work{Hub: hub, Kind: history.ActivityWork, Name: a.Name, Version: a.Version}
}

package main

import (
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/e2e/olddata"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// addManaged adds what came with format level 3.
func (f *filler) addManaged(batch string) {
	suspended := f.start(batch, "suspended", olddata.Event)
	f.waits(suspended, "approval")
	must(f.client.Suspend(f.ctx, suspended, "stocktaking"))
	f.reaches(suspended, history.Suspended)
	must(client.Raise(f.ctx, f.client, suspended, olddata.Approval, "approval:old"))

	rewound := f.start(batch, "rewound", olddata.Charge)
	f.reaches(rewound, history.Failed)
	f.shop.Declines.Store(false)
	must(f.client.Rewind(f.ctx, rewound, "the card works again"))
	f.waits(rewound, "approval")

	must(f.client.SetTaskHub(f.ctx, history.TaskHub(batch), &history.HubSettings{
		Retain: history.Retention{Failed: 90 * 24 * time.Hour}, Limits: history.HubLimits{OpenInstances: 1},
	}))
	f.addJob(batch)
}

// addJob adds a job that terminates an order. That of the last batch has found the order, and not changed it yet.
func (f *filler) addJob(batch string) {
	target := f.start(batch, "job-target", olddata.Event)
	f.waits(target, "approval")
	f.jobs.closed.Store(batch == olddata.Logged)
	id, _, err := f.client.StartJob(f.ctx, client.Filter{IDPrefix: target}, client.Change{Action: history.Terminate, Reason: "by a job"})
	must(err)
	must(olddata.Until(f.ctx, func() (bool, error) {
		job, err := f.client.Job(f.ctx, id)
		return job.Status == history.Completed || f.jobs.refused.Load(), err
	}))
	if f.facts.Jobs == nil {
		f.facts.Jobs = map[string]string{}
	}
	f.facts.Jobs[batch] = id
	if batch == olddata.Logged {
		delete(f.facts.Instances, target) // it changes as soon as the cluster runs again
	}
}

// jobGate keeps jobs from changing instances while it is closed.
type jobGate struct{ closed, refused atomic.Bool }

func (g *jobGate) tune(c *leader.Config) { c.Dispatcher = gatedDispatcher{c.Dispatcher, g} }

type gatedDispatcher struct {
	leader.Dispatcher
	gate *jobGate
}

func (d gatedDispatcher) Dispatch(task contract.ActivityTask) bool {
	if task.Name == "reprise.job-change" && d.gate.closed.Load() {
		d.gate.refused.Store(true)
		return false
	}
	return d.Dispatcher.Dispatch(task)
}

package cluster

import (
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// newWarden returns what finds code that ends the process. It uses the other parts only later. Call it before any code
// is withheld, because that changes the hash.
func (n *Node) newWarden() *suspects.Warden {
	program := programOf(n.cfg)
	return suspects.New(suspects.Config{
		Self: n.self, Process: n.process, Program: program, Code: local.CodeID(program, n.code.Hash()), CodeOf: n.members.CodeOf,
		FS: n.cfg.FS, Dir: n.cfg.DataDir, Dev: n.cfg.Dev, Own: jobs.Activities(), Nodes: n.members.Names,
		RPC: n.rpc, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks,
		Released:      func() { n.hosts.BindingsChanged() },
		WorkerProgram: func(work history.Work) string { return n.hosts.GoWorkerProgram(work) },
		InGo:          func(work history.Work) bool { return n.hosts.NodesBind(n.hosts.BoundAs(work)) },
		OnWorker:      func(id contract.AttemptID) bool { return n.hosts.Pool.Runs(id) || n.hosts.Gateway.Runs(id) },
		Connected:     func(work history.Work, code string) bool { return n.hosts.GoIndex.Connected(work, code) },
		Leaders: func(yield func(suspects.Leader) bool) {
			for _, l := range n.router.AllHere() {
				if !yield(l) {
					return
				}
			}
		},
	})
}

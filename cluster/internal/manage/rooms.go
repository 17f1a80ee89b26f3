package manage

import (
	"context"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/archive"
	"github.com/reprise-run/reprise/cluster/internal/backups"
	"github.com/reprise-run/reprise/cluster/internal/collector"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/news"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// Config has the settings and the parts of a node from which [New] makes the rooms.
type Config struct {
	Self      peer.NodeID
	Log       *slog.Logger
	Ctx       context.Context // ends when the node stops
	Clock     func() time.Time
	TaskHub   history.TaskHub // gets the queues and schedules that the node's code declares
	StopGrace time.Duration   // how long a node that stops waits for its activities
	Memory    memory.Budget

	Access    *access.Control
	Secrets   *local.Secrets
	Space     *local.DiskSpace
	Host      *raftlog.Host
	RPC       *rpc.Endpoint
	Members   *local.Members
	Layouts   *local.Layouts
	Replicas  *local.Replicas
	Changed   *local.Broadcast // fires when the layout, the members, the replicas or the leaders change
	Router    *route.Router
	Control   *control.Control
	Admission *admission.Gate
	Feed      *news.Feed
	Held      *backups.Held
	Code      *dispatch.Code
	Hosts     *dispatch.Hosts

	// AskInfo asks a node about itself. AskAll asks all members, and leaves out those that do not answer in time.
	AskInfo func(context.Context, peer.NodeID) (local.NodeInfo, error)
	AskAll  func(context.Context) map[peer.NodeID]*local.NodeInfo
	// Revocations returns those that are in force on this node.
	Revocations func() certs.Revoked
	// WakeFollow makes the node take its next step into a cluster at once.
	WakeFollow func()
	// OpenArchive opens an archive in object storage.
	OpenArchive func(address string) (archive.Put, error)
}

// Rooms are the types that answer the calls of one node.
type Rooms struct {
	Runs      *Runs
	Flow      *Flow
	Repairs   *Repairs
	Admin     *Admin
	Backups   *Backups
	Hubs      *Hubs
	Diagnosis *Diagnosis
	Blobs     *Blobs
	Collector *collector.Collector
	Hosts     *dispatch.Hosts

	// Operations call the rooms.
	Operations api.Handlers
}

// New makes the rooms of a node.
func New(c Config) *Rooms {
	m := &Rooms{Hosts: c.Hosts}
	explainer, trees, queuesDeclared := dispatch.NewExplainer(c.Hosts), &family.Trees{Router: c.Router}, make(chan struct{})
	m.Runs = &Runs{
		taskHub: c.TaskHub, layouts: c.Layouts, router: c.Router, admission: c.Admission, code: c.Code,
		explainer: explainer, pool: c.Hosts.Pool, trees: trees, queuesDeclared: queuesDeclared,
	}
	trees.Reader, trees.List, trees.ListBelow = m.Runs, m.Runs.listForTrees, m.Runs.listBelow
	m.Flow = &Flow{
		runs: m.Runs, log: c.Log, taskHub: c.TaskHub, layouts: c.Layouts, router: c.Router, hosts: c.Hosts,
		code: c.Code, queuesDeclared: queuesDeclared,
	}
	m.Repairs = &Repairs{
		runs: m.Runs, flow: m.Flow, memory: c.Memory, layouts: c.Layouts, router: c.Router, admission: c.Admission,
		code: c.Code, trees: trees,
	}
	m.Admin = &Admin{
		runs: m.Runs, self: c.Self, log: c.Log, ctx: c.Ctx, clock: c.Clock, stopGrace: c.StopGrace, access: c.Access,
		secrets: c.Secrets, host: c.Host, rpc: c.RPC, members: c.Members, layouts: c.Layouts, replicas: c.Replicas,
		changed: c.Changed, router: c.Router, control: c.Control, feed: c.Feed, hosts: c.Hosts, askAll: c.AskAll,
		askInfo: c.AskInfo, revocations: c.Revocations, wakeFollow: c.WakeFollow,
	}
	m.Backups = &Backups{
		admin: m.Admin, self: c.Self, log: c.Log, memory: c.Memory, space: c.Space, host: c.Host, rpc: c.RPC,
		members: c.Members, layouts: c.Layouts, router: c.Router, control: c.Control, held: c.Held, goIndex: c.Hosts.GoIndex,
	}
	m.Blobs = &Blobs{layouts: c.Layouts, router: c.Router, admission: c.Admission}
	m.Collector = &collector.Collector{
		Log: c.Log, Layouts: c.Layouts, Router: c.Router, RPC: c.RPC, Held: c.Held, Memory: c.Memory.Total,
		Leads: func() bool { return c.Control.System.Leads() }, EndCut: m.Backups.EndBackup,
	}
	m.Admin.collector = m.Collector
	m.Hubs = &Hubs{
		runs: m.Runs, flow: m.Flow, admin: m.Admin, log: c.Log, clock: c.Clock, layouts: c.Layouts, changed: c.Changed,
		router: c.Router, control: c.Control, hosts: c.Hosts, directory: c.Hosts.Directory, goIndex: c.Hosts.GoIndex,
		openArchive: c.OpenArchive,
	}
	m.Diagnosis = &Diagnosis{
		runs: m.Runs, flow: m.Flow, repairs: m.Repairs, admin: m.Admin, hubs: m.Hubs, self: c.Self, log: c.Log,
		clock: c.Clock, memory: c.Memory, members: c.Members, layouts: c.Layouts, router: c.Router, hosts: c.Hosts,
		code: c.Code, explainer: explainer, inspector: c.Hosts.Pool.Inspector, directory: c.Hosts.Directory, trees: trees,
	}
	m.Operations = m.bindOperations()
	return m
}

// Serve sets what the rooms answer to other nodes.
func (m *Rooms) Serve() {
	r := m.Admin.rpc
	m.Collector.Serve()
	methodCut.Handle(r, m.Backups.handleCut)
	methodReadBackup.Handle(r, m.Backups.handleReadBackup)
	methodEndBackup.Handle(r, m.Backups.handleEndBackup)
	methodBarrier.Handle(r, m.Admin.handleBarrier)
	methodCompact.Handle(r, m.Admin.handleCompact)
}

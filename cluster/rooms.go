package cluster

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// The rooms of a node answer the calls that its servers get. They check no permissions, and they may change with each
// release. Programs use package client.
type (
	Runs      = manage.Runs
	Flow      = manage.Flow
	Repairs   = manage.Repairs
	Hubs      = manage.Hubs
	Admin     = manage.Admin
	Backups   = manage.Backups
	Diagnosis = manage.Diagnosis
	Blobs     = manage.Blobs
	Hosts     = dispatch.Hosts
)

// Operations returns the handlers of all operations in package api. They know nothing of roles: servers admit callers first.
func (n *Node) Operations() api.Handlers { return n.rooms.Operations }

// Runs returns the room that starts, reads, lists and steers orchestrations and entities.
func (n *Node) Runs() *Runs { return n.rooms.Runs }

// Flow returns the room that has the schedules, queues and limiters.
func (n *Node) Flow() *Flow { return n.rooms.Flow }

// Repairs returns the room that rewinds, forks, restarts and retries runs, previews changes, and has the jobs.
func (n *Node) Repairs() *Repairs { return n.rooms.Repairs }

// Hubs returns the room that has the task hubs, and the releases of their workers.
func (n *Node) Hubs() *Hubs { return n.rooms.Hubs }

// Admin returns the room that describes and changes the cluster and its nodes.
func (n *Node) Admin() *Admin { return n.rooms.Admin }

// Backups returns the room that makes consistent cuts, and reads them.
func (n *Node) Backups() *Backups { return n.rooms.Backups }

// Diagnosis returns the room that says why runs do not move, and what needs a person.
func (n *Node) Diagnosis() *Diagnosis { return n.rooms.Diagnosis }

// Blobs returns the room that has the pieces of blobs.
func (n *Node) Blobs() *Blobs { return n.rooms.Blobs }

// Hosts returns the room that knows where code runs, and serves workers.
func (n *Node) Hosts() *Hosts { return n.hosts }

func (n *Node) newHosts() *dispatch.Hosts {
	c := n.cfg
	return dispatch.New(dispatch.Config{
		Dev: c.Dev, Preflight: c.Preflight, FS: c.FS, DataDir: c.DataDir, Program: c.Program, Labels: c.Labels, Samples: c.Samples,
		WorkerStepTimeout: c.WorkerStepTimeout, WorkerActivityTimeout: c.WorkerActivityTimeout,
		WorkerOperationTimeout: c.WorkerOperationTimeout, WorkerActivityGrace: c.WorkerActivityGrace,
		Self: n.self, Process: n.process, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks, Memory: n.memory,
		Code: n.code, Data: n.data, RPC: n.rpc, Members: n.members, Layouts: n.layouts, Replicas: n.replicas, Feed: n.feed,
		Announce: n.announce, HasBegunStop: n.hasBegunStop, Ready: n.Ready,
		// The rooms are made later.
		Histories:    func(hub history.TaskHub) rollout.Source { return n.rooms.Diagnosis.Histories(hub) },
		AllHistories: func(ctx context.Context) (rollout.Source, error) { return n.rooms.Diagnosis.AllHistories(ctx) },
	})
}

func (n *Node) newRooms() *manage.Rooms {
	return manage.New(manage.Config{
		Self: n.self, Log: n.log, Ctx: n.ctx, Clock: n.cfg.Clock, TaskHub: n.cfg.TaskHub, StopGrace: n.cfg.stopGrace(), Memory: n.memory,
		Access: n.access, Secrets: n.secrets, Space: n.space, Host: n.host, RPC: n.rpc, Members: n.members, Layouts: n.layouts,
		Replicas: n.replicas, Changed: &n.changed, Router: n.router, Control: n.control, Admission: n.admission, Feed: n.feed,
		Held: n.held, Code: n.code, Hosts: n.hosts,
		AskInfo: n.askInfo, AskAll: n.askAll, Revocations: n.revoked.get, WakeFollow: n.wakeFollow, OpenArchive: n.cfg.openArchive,
	})
}

// WorkerCaller says where the call of a worker comes from.
type WorkerCaller = workers.Caller

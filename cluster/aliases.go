package cluster

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/internal/layout"
)

// The requests and answers of management.
type (
	Cut                  = manage.Cut
	CutPartition         = manage.CutPartition
	BackupPage           = manage.BackupPage
	BackupRead           = manage.BackupRead
	Compacted            = manage.Compacted
	Creation             = api.Creation
	Description          = api.Cluster
	NodeState            = api.NodeState
	NodeDescription      = api.Node
	PartitionDescription = api.Partition
	ReplicaDescription   = api.Replica
	SlotRange            = layout.SlotRange
	News                 = manage.News
	EntitiesQuery        = manage.EntitiesQuery
	EntitiesList         = manage.EntitiesList
	FailedSignalsQuery   = manage.FailedSignalsQuery
	FailedSignalsList    = manage.FailedSignalsList
	ForkRequest          = manage.ForkRequest
	TaskHub              = api.TaskHub
	JobRequest           = manage.JobRequest
	InstancesQuery       = manage.InstancesQuery
	InstancesList        = manage.InstancesList
	CountQuery           = manage.CountQuery
	InstanceCounts       = api.InstanceCounts
	EndedQuery           = manage.EndedQuery
	EndedList            = manage.EndedList
	StopCost             = api.StopCost
	RestartRequest       = manage.RestartRequest
	UnhandledQuery       = manage.UnhandledQuery
)

// Their constants.
const (
	NodeAlive   = api.NodeAlive
	NodeLeaving = api.NodeLeaving
	NodeDead    = api.NodeDead
	Unconfirmed = manage.Unconfirmed
)

// The errors of management.
var (
	ErrDrainRefused   = manage.ErrDrainRefused
	ErrThawed         = manage.ErrThawed
	ErrHubRefused     = manage.ErrHubRefused
	ErrUnconfirmed    = manage.ErrUnconfirmed
	ErrReplaceRefused = manage.ErrReplaceRefused
	ErrNotTriggered   = manage.ErrNotTriggered
)

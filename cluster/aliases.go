package cluster

import "github.com/reprise-run/reprise/cluster/internal/manage"

// The requests and answers of management.
type (
	Cut                  = manage.Cut
	CutPartition         = manage.CutPartition
	BackupPage           = manage.BackupPage
	BackupRead           = manage.BackupRead
	Compacted            = manage.Compacted
	Creation             = manage.Creation
	Description          = manage.Description
	NodeState            = manage.NodeState
	NodeDescription      = manage.NodeDescription
	PartitionDescription = manage.PartitionDescription
	ReplicaDescription   = manage.ReplicaDescription
	SlotRange            = manage.SlotRange
	News                 = manage.News
	EntitiesQuery        = manage.EntitiesQuery
	EntitiesList         = manage.EntitiesList
	FailedSignalsQuery   = manage.FailedSignalsQuery
	FailedSignalsList    = manage.FailedSignalsList
	ForkRequest          = manage.ForkRequest
	TaskHub              = manage.TaskHub
	JobRequest           = manage.JobRequest
	Job                  = manage.Job
	InstancesQuery       = manage.InstancesQuery
	InstancesList        = manage.InstancesList
	CountQuery           = manage.CountQuery
	InstanceCounts       = manage.InstanceCounts
	EndedQuery           = manage.EndedQuery
	EndedList            = manage.EndedList
	StopCost             = manage.StopCost
	RestartRequest       = manage.RestartRequest
	UnhandledQuery       = manage.UnhandledQuery
)

// Their constants.
const (
	NodeAlive   = manage.NodeAlive
	NodeLeaving = manage.NodeLeaving
	NodeDead    = manage.NodeDead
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

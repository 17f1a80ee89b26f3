package cluster

import (
	"github.com/reprise-run/reprise/cluster/internal/manage"
)

// The requests and answers of the rooms that packages outside this directory name.
type (
	Cut            = manage.Cut
	CutPartition   = manage.CutPartition
	BackupPage     = manage.BackupPage
	BackupRead     = manage.BackupRead
	News           = manage.News
	EntitiesQuery  = manage.EntitiesQuery
	EntitiesList   = manage.EntitiesList
	InstancesQuery = manage.InstancesQuery
	InstancesList  = manage.InstancesList
	CountQuery     = manage.CountQuery
	AnewRequest    = manage.AnewRequest
)

// Their errors.
var (
	ErrDrainRefused = manage.ErrDrainRefused
	ErrUnconfirmed  = manage.ErrUnconfirmed
	ErrNotTriggered = manage.ErrNotTriggered
)

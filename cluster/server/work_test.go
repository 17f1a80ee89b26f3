package server

import (
	"context"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/workers"
	"github.com/reprise-run/reprise/history"
)

// noWork is a node that has nothing for workers.
type noWork struct{}

func (noWork) ConnectWorker(context.Context, workers.Hello, func(*durabletask.WorkItem) error) error {
	return nil
}

func (noWork) AnswerWorkItem(context.Context, workers.Answer) error { return nil }

func (noWork) StreamWorkItemHistory(context.Context, workers.Caller, history.InstanceID, func(*durabletask.HistoryChunk) error) error {
	return nil
}

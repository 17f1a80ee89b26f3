package cluster

import (
	"testing"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wiretest"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/timeline"
)

func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, map[string]any{
		"start request":      leader.StartRequest{},
		"start answer":       leader.StartAnswer{},
		"terminate request":  leader.TerminateRequest{},
		"purge request":      leader.PurgeRequest{},
		"raise request":      leader.RaiseRequest{},
		"cancel request":     leader.CancelRequest{},
		"suspend request":    leader.SuspendRequest{},
		"resume request":     leader.ResumeRequest{},
		"origin request":     leader.OriginRequest{},
		"rewind request":     leader.RewindRequest{},
		"forecast request":   leader.ForecastRequest{},
		"forecast":           leader.Forecast{},
		"entity detail":      history.EntityDetail{},
		"fork request":       leader.ForkRequest{},
		"status request":     leader.StatusRequest{},
		"instance":           leader.Instance{},
		"wait request":       leader.WaitRequest{},
		"watch request":      leader.WatchRequest{},
		"watch answer":       leader.WatchAnswer{},
		"history request":    leader.HistoryRequest{},
		"history page":       sentHistoryPage{},
		"timeline request":   leader.TimelineRequest{},
		"timeline":           timeline.Timeline{},
		"lines request":      leader.LinesRequest{},
		"lines":              timeline.Lines{},
		"signal request":     leader.SignalRequest{},
		"entity request":     leader.EntityStatusRequest{},
		"entity":             leader.Entity{},
		"entities request":   leader.EntitiesRequest{},
		"entities page":      leader.EntitiesPage{},
		"instances request":  leader.InstancesRequest{},
		"instances page":     leader.InstancesPage{},
		"count request":      leader.CountRequest{},
		"count answer":       leader.CountAnswer{},
		"sample request":     leader.SampleRequest{},
		"findings":           partition.Findings{},
		"code answer":        leader.CodeAnswer{},
		"ended request":      leader.EndedRequest{},
		"ended page":         leader.EndedPage{},
		"query request":      leader.QueryRequest{},
		"query answer":       leader.QueryAnswer{},
		"complete request":   leader.CompleteRequest{},
		"heartbeat request":  leader.HeartbeatRequest{},
		"retry request":      leader.RetryNowRequest{},
		"resolve request":    leader.ResolveRequest{},
		"hub counts request": leader.HubCountsRequest{},
		"empty request":      leader.EmptyRequest{},
		"hub count":          leader.HubCount{},
		"limit error":        leader.LimitError{},
		"update request":     leader.UpdateRequest{},
		"update reply":       leader.UpdateReply{},
		"messages of a lane": leader.LaneRun{},
		"backup read":        BackupRead{},
		"backup page":        BackupPage{},
		"answer of a lane":   leader.LaneAnswer{},
	}, map[string]any{
		"node":            local.NodeInfo{},
		"node record":     local.Record{},
		"pulse":           pulse{},
		"replica request": local.ReplicaRequest{},
		"fitnessAnswer":   fitnessAnswer{},
		"join request":    joinRequest{},
		"cut request":     cutRequest{},
		"cut answer":      cutAnswer{},
		"layout request":  layoutRequest{},
		"level request":   levelRequest{},
		"remove request":  removeRequest{},
		"set hub request": setHubRequest{},
		"layout":          layout.Layout{},
	})
}

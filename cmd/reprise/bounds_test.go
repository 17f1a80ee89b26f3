//go:build long

package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// A time that was never set, or that nanoseconds cannot hold, is a bound like any other.
func TestGivenBoundIsABound(t *testing.T) {
	address := openRestaurant(t)
	t.Setenv("REPRISE_ADDRESS", address)
	exits(t, cli.ExitOK, "start split --input 1 --id t")
	exits(t, cli.ExitOK, "terminate t")
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	sdk, ctx := durabletask.NewTaskHubSidecarServiceClient(conn), t.Context()

	t.Run("command", func(t *testing.T) {
		for _, filter := range []string{
			"--created-before 0001-01-01T00:00:00Z", "--changed-before 0001-01-01", "--completed-before 0001-01-01T01:00:00+01:00",
			"--created-before 0000-01-01T00:00:00+14:00", "--created-before 1970-01-01T00:00:00Z", "--created-after 9999-12-31T23:59:59-12:00",
		} {
			if got := exits(t, cli.ExitOK, "purge "+filter); !strings.Contains(got, "purge 0 orchestrations") {
				t.Fatalf("%s: %s", filter, got)
			}
		}
		for _, flag := range []string{"--name", "--id-prefix", "--status", "--created-before", "--tag", "--task-hub"} {
			if got := try(t, "", "purge", "--created-after", "1h", flag, ""); got.code != cli.ExitUsage {
				t.Fatalf("an empty %s: %+v", flag, got)
			}
		}
		if got := exits(t, cli.ExitOK, "count --created-after 0001-01-01 --created-before 9999-12-31T23:59:59Z"); strings.Join(strings.Fields(got), " ") != "total 1" {
			t.Errorf("between the first and the last time: %s", got)
		}
	})
	t.Run("gRPC", func(t *testing.T) {
		never, last := timestamppb.New(time.Time{}), timestamppb.New(time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC))
		for _, c := range []struct {
			from, to *timestamppb.Timestamp
			want     int
		}{{nil, nil, 1}, {never, last, 1}, {nil, never, 0}, {never, never, 0}, {nil, &timestamppb.Timestamp{}, 0}, {last, never, 0}} {
			query, err := sdk.QueryInstances(ctx, &durabletask.QueryInstancesRequest{Query: &durabletask.InstanceQuery{CreatedTimeFrom: c.from, CreatedTimeTo: c.to}})
			if err != nil || len(query.GetOrchestrationState()) != c.want {
				t.Errorf("query from %v to %v: %v, %v", c.from, c.to, query, err)
			}
			ids, err := sdk.ListInstanceIds(ctx, &durabletask.ListInstanceIdsRequest{CompletedTimeFrom: c.from, CompletedTimeTo: c.to})
			if err != nil || len(ids.GetInstanceIds()) != c.want {
				t.Errorf("IDs from %v to %v: %v, %v", c.from, c.to, ids, err)
			}
			period := map[string]time.Time{}
			for name, at := range map[string]*timestamppb.Timestamp{"from": c.from, "to": c.to} {
				if at != nil {
					period[name] = at.AsTime()
				}
			}
			var count wrapperspb.BytesValue
			request := fmt.Appendf(nil, `{"filter":{"changed":%s}}`, orPanic(json.Marshal(period)))
			err = conn.Invoke(ctx, api.CountInstances.GRPCMethod(), wrapperspb.Bytes(request), &count)
			if err != nil || strings.Contains(string(count.Value), `"":1`) != (c.want == 1) {
				t.Errorf("count from %v to %v: %s, %v", c.from, c.to, count.Value, err)
			}
		}
		purged, err := sdk.PurgeInstances(ctx, &durabletask.PurgeInstancesRequest{Request: &durabletask.PurgeInstancesRequest_PurgeInstanceFilter{
			PurgeInstanceFilter: &durabletask.PurgeInstanceFilter{CreatedTimeFrom: never, CreatedTimeTo: never},
		}})
		if err != nil || purged.GetDeletedInstanceCount() != 0 {
			t.Errorf("purge: %v, %v", purged, err)
		}
	})
	t.Run("empty ID", func(t *testing.T) {
		use := &durabletask.OrchestrationIdReusePolicy{UsedStatus: []durabletask.OrchestrationStatus{durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_RUNNING}}
		if _, err := sdk.StartInstance(ctx, &durabletask.CreateInstanceRequest{Name: "split", OrchestrationIdReusePolicy: use}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a start that uses an existing instance: %v", err)
		}
		if got := try(t, "", "start", "split", "--id", "", "--once"); got.code != cli.ExitUsage {
			t.Errorf("--id \"\": %+v", got)
		}
	})
	exits(t, cli.ExitOK, "status t")
}

func TestEmptyValueDoesNotChooseAll(t *testing.T) {
	for flag, args := range map[string][]string{
		"--backup": {"restore", "--from", t.TempDir(), "--name", "n", "--data-dir", t.TempDir()},
		"--group":  {"recover", "--data-dir", t.TempDir(), "--lost", "n2", "--yes"},
	} {
		if got := try(t, "", append(args, flag, "")...); got.code != cli.ExitUsage || !strings.Contains(got.stderr, flag+" is empty") {
			t.Errorf("%s: %+v", flag, got)
		}
	}
}

package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
)

func TestRequestWithTooManyPartsIsRefused(t *testing.T) {
	_, conn := dial(t, &fake{WorkBackend: noWork{}})
	client := durabletask.NewTaskHubSidecarServiceClient(conn)
	twoParts, err := proto.Marshal(&durabletask.OrchestratorResponse{Actions: []*durabletask.OrchestratorAction{{
		OrchestratorActionType: &durabletask.OrchestratorAction_CreateTimer{CreateTimer: &durabletask.CreateTimerAction{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	many := bytes.Repeat(twoParts, maxParts/2+1)
	m := &durabletask.OrchestratorResponse{CustomStatus: wrapperspb.Bytes(many)}
	if _, err := client.CompleteOrchestratorTask(t.Context(), m); err != nil {
		t.Errorf("as a payload: %v", err)
	}
	m.ProtoReflect().SetUnknown(many)
	if _, err := client.CompleteOrchestratorTask(t.Context(), m); !strings.Contains(fmt.Sprint(err), "nested messages") {
		t.Errorf("as actions: %v", err)
	}
}

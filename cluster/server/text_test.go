//go:build long

package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// An older release has stored texts that are not UTF-8.
func TestAnswerWithInvalidText(t *testing.T) {
	const cut = "M\xc3"
	tags := map[string]string{cut: cut}
	_, conn := dial(t, &fake{status: func(r api.StatusRequest) (api.Instance, error) {
		return api.Instance{Ref: r.Instance, Name: string(r.Instance.Hub), Status: history.Running, Tags: tags, Input: []byte(cut)}, nil
	}})
	const method = durabletask.TaskHubSidecarService_GetInstance_FullMethodName
	hub := []string{"taskhub", "?m%C3%BCnchen"}
	req := &durabletask.GetInstanceRequest{InstanceId: "i", GetInputsAndOutputs: true}
	var unary, streamed durabletask.GetInstanceResponse
	if err := conn.Invoke(metadata.AppendToOutgoingContext(t.Context(), hub...), method, req, &unary); err != nil {
		t.Fatal(err)
	}

	ctx, end := context.WithCancel(t.Context())
	defer end()
	stream, err := reprisev1.NewCallServiceClient(conn).StreamCalls(ctx)
	if err != nil {
		t.Fatal(err)
	}
	call := &reprisev1.StreamedCall{Id: 1, Method: method, Metadata: hub}
	if call.Request, err = proto.Marshal(req); err == nil {
		err = stream.Send(&reprisev1.StreamCallsRequest{Calls: []*reprisev1.StreamedCall{call}})
	}
	var got *reprisev1.StreamCallsResponse
	for err == nil && len(got.GetAnswers()) == 0 {
		got, err = stream.Recv()
	}
	if err != nil || proto.Unmarshal(got.GetAnswers()[0].GetBody(), &streamed) != nil {
		t.Fatal(got, err)
	}

	for _, in := range []*durabletask.OrchestrationState{unary.GetOrchestrationState(), streamed.GetOrchestrationState()} {
		if in.GetName() != "münchen" || in.GetTags()["M\uFFFD"] != "M\uFFFD" || !slices.Equal(in.GetInput().GetValue(), []byte(cut)) {
			t.Errorf("got %v", in)
		}
	}
	if len(tags) != 1 || tags[cut] != cut {
		t.Errorf("the tags of the leader became %q", tags)
	}
}

func TestRequestWithInvalidText(t *testing.T) {
	_, conn := dial(t, &fake{})
	req := &durabletask.GetInstanceRequest{}
	req.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), "M\xc3"))
	for _, method := range []string{
		durabletask.TaskHubSidecarService_GetInstance_FullMethodName,
		durabletask.TaskHubSidecarService_StreamInstanceHistory_FullMethodName,
		reprisev1.OrchestrationService_WatchInstance_FullMethodName,
	} {
		err := conn.Invoke(t.Context(), method, req, &durabletask.GetInstanceResponse{})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(fmt.Sprint(err), `"M\xc3" in the field instance_id is not UTF-8`) {
			t.Errorf("%s: %v", method, err)
		}
	}
}

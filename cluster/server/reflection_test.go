//go:build long

package server

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// reflecting opens a stream of reflection. Both versions have the same messages on the wire.
func reflecting(t *testing.T, conn *grpc.ClientConn, method string) reflectionv1.ServerReflection_ServerReflectionInfoClient {
	t.Helper()
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		t.Fatal(err)
	}
	return &grpc.GenericClientStream[reflectionv1.ServerReflectionRequest, reflectionv1.ServerReflectionResponse]{ClientStream: stream}
}

func askAbout(stream reflectionv1.ServerReflection_ServerReflectionInfoClient, symbol string) (*reflectionv1.ServerReflectionResponse, error) {
	req := &reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: symbol}}
	if symbol == "" {
		req.MessageRequest = &reflectionv1.ServerReflectionRequest_ListServices{}
	}
	_ = stream.Send(req) // Recv has the reason
	return stream.Recv()
}

// A tool learns each method of each service, with all types that it needs for a call.
func TestReflectionDescribesAllServices(t *testing.T) {
	s, conn := dial(t, &fake{})
	for _, version := range []string{reflectionMethod, alphaReflectionMethod} {
		list, err := askAbout(reflecting(t, conn, version), "")
		listed := list.GetListServicesResponse().GetService()
		if err != nil || len(listed) != len(protobufServices{s.grpc}.GetServiceInfo()) {
			t.Fatalf("%s lists %v, %v", version, listed, err)
		}
		for _, entry := range listed {
			service := reflectedService(t, reflecting(t, conn, version), entry.GetName())
			for _, want := range s.grpc.GetServiceInfo()[entry.GetName()].Methods {
				m := service.Methods().ByName(protoreflect.Name(want.Name))
				if m == nil || m.IsStreamingClient() != want.IsClientStream || m.IsStreamingServer() != want.IsServerStream {
					t.Errorf("%s: got %v, want %+v", entry.GetName(), m, want)
				}
			}
		}
	}
}

func reflectedService(t *testing.T, stream reflectionv1.ServerReflection_ServerReflectionInfoClient, name string) protoreflect.ServiceDescriptor {
	t.Helper()
	answer, err := askAbout(stream, name)
	if err != nil {
		t.Fatal(err)
	}
	byName := map[string]*descriptorpb.FileDescriptorProto{}
	var set descriptorpb.FileDescriptorSet
	for _, data := range answer.GetFileDescriptorResponse().GetFileDescriptorProto() {
		file := new(descriptorpb.FileDescriptorProto)
		if err := proto.Unmarshal(data, file); err != nil {
			t.Fatal(err)
		}
		if byName[file.GetName()] == nil {
			byName[file.GetName()], set.File = file, append(set.File, file)
		}
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	d, err := files.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		t.Fatalf("%s: %v; %v", name, err, answer.GetErrorResponse())
	}
	return d.(protoreflect.ServiceDescriptor)
}

func TestReflectionAgreesWithTheProtoFile(t *testing.T) {
	text, err := os.ReadFile("../../api/proto/reprise/durabletask/v1/service.proto")
	if err != nil {
		t.Fatal(err)
	}
	_, conn := dial(t, &fake{})
	var got []string
	methods := reflectedService(t, reflecting(t, conn, reflectionMethod), "TaskHubSidecarService").Methods()
	for i := range methods.Len() {
		m, stream := methods.Get(i), ""
		if m.IsStreamingServer() {
			stream = "stream "
		}
		got = append(got, fmt.Sprintf("rpc %s(%s) returns (%s%s);", m.Name(), m.Input().FullName(), stream, m.Output().FullName()))
	}
	want := regexp.MustCompile(`rpc .*;`).FindAllString(string(text), -1)
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if _, err := protoregistry.GlobalFiles.FindDescriptorByName("TaskHubSidecarService"); err == nil {
		t.Error("the service is registered, so it collides with another copy of the protocol")
	}
}

func TestReflectionHasLimits(t *testing.T) {
	s, conn := dial(t, &fake{})
	idle := reflecting(t, conn, reflectionMethod)
	const foreign = "io.prometheus.client.Metric" // as a type of the program that embeds the node
	if _, err := protoregistry.GlobalFiles.FindDescriptorByName(foreign); err != nil {
		t.Fatal(err)
	}
	if answer, err := askAbout(idle, foreign); codes.Code(answer.GetErrorResponse().GetErrorCode()) != codes.NotFound {
		t.Errorf("a type that no service has: %v, %v", answer, err)
	}
	if _, err := askAbout(reflecting(t, conn, alphaReflectionMethod), strings.Repeat("a", maxPublicBytes)); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a large request: %v", err)
	}
	s.Stop(t.Context()) // it would wait for ever if the idle stream stayed
	if _, err := idle.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("when the server stops: %v", err)
	}
}

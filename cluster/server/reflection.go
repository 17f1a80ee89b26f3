package server

import (
	"context"
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionv1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
)

// The methods of gRPC reflection. Some tools know only the older one.
const (
	reflectionMethod      = reflectionv1.ServerReflection_ServerReflectionInfo_FullMethodName
	alphaReflectionMethod = reflectionv1alpha.ServerReflection_ServerReflectionInfo_FullMethodName
)

// registerReflection lets tools such as grpcurl ask for the services of the server.
func (s *Server) registerReflection(with grpc.ServiceRegistrar) {
	options := reflection.ServerOptions{
		Services:           protobufServices{s.grpc},
		DescriptorResolver: servedFiles(sync.OnceValues(func() (*protoregistry.Files, error) { return filesOf(s.grpc) })),
		ExtensionResolver:  new(protoregistry.Types),
	}
	reflectionv1.RegisterServerReflectionServer(with, reflection.NewServerV1(options))
	reflectionv1alpha.RegisterServerReflectionServer(with, reflection.NewServer(options))
}

// protobufServices are the services that have proto files. The OpenAPI description has the operations.
type protobufServices struct{ server *grpc.Server }

// GetServiceInfo implements [reflection.ServiceInfoProvider].
func (p protobufServices) GetServiceInfo() map[string]grpc.ServiceInfo {
	all := p.server.GetServiceInfo()
	delete(all, api.GRPCService)
	return all
}

// readReflection reads the questions of a stream of reflection. Tools keep it open while they are idle, so a read ends
// with ctx: when the server stops, or the caller loses its rights.
func (s *Server) readReflection(ctx context.Context, read func(any) error) func(any) error {
	return func(m any) error {
		done := make(chan error, 1)
		s.readers.Go(func() { done <- read(m) }) // only the end of the call can interrupt it
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-done:
			if size := sizeOf(m); err == nil && size > maxPublicBytes { // the answer would repeat it
				return status.Errorf(codes.InvalidArgument, "the request has %d bytes; the limit is %d", size, maxPublicBytes)
			}
			return err
		}
	}
}

// servedFiles implements [protodesc.Resolver]. It has only the proto files of the server: the global registry also
// has those of the program that embeds the node, which are not for the node's callers.
type servedFiles func() (*protoregistry.Files, error)

func (f servedFiles) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	files, err := f()
	if err != nil {
		return nil, err
	}
	return files.FindFileByPath(path)
}

func (f servedFiles) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	files, err := f()
	if err != nil {
		return nil, err
	}
	return files.FindDescriptorByName(name)
}

// filesOf returns the proto files of a server's services, with all that they import.
func filesOf(server *grpc.Server) (*protoregistry.Files, error) {
	files := new(protoregistry.Files)
	for name, info := range (protobufServices{server}).GetServiceInfo() {
		var file protoreflect.FileDescriptor
		var err error
		if name == durabletask.TaskHubSidecarService_ServiceDesc.ServiceName {
			file, err = taskHubFile(info)
		} else {
			file, err = protoregistry.GlobalFiles.FindFileByPath(fmt.Sprint(info.Metadata))
		}
		if err == nil {
			err = addWithImports(files, file)
		}
		if err != nil {
			return nil, fmt.Errorf("describe service %s: %w", name, err)
		}
	}
	return files, nil
}

func addWithImports(files *protoregistry.Files, file protoreflect.FileDescriptor) error {
	if _, err := files.FindFileByPath(file.Path()); err == nil {
		return nil
	}
	for i := range file.Imports().Len() {
		if err := addWithImports(files, file.Imports().Get(i).FileDescriptor); err != nil {
			return err
		}
	}
	return files.RegisterFile(file)
}

// taskHubFile describes the service of the Durable Task protocol, which has no generated descriptor (see package api).
// The types of the messages come from the generated client.
func taskHubFile(info grpc.ServiceInfo) (protoreflect.FileDescriptor, error) {
	service := &descriptorpb.ServiceDescriptorProto{Name: new(durabletask.TaskHubSidecarService_ServiceDesc.ServiceName)}
	file := &descriptorpb.FileDescriptorProto{Name: new(fmt.Sprint(info.Metadata)), Syntax: new("proto3"), Service: []*descriptorpb.ServiceDescriptorProto{service}}
	imported := map[string]bool{}
	nameOf := func(message reflect.Type) *string {
		d := reflect.Zero(message).Interface().(proto.Message).ProtoReflect().Descriptor()
		if path := d.ParentFile().Path(); !imported[path] {
			imported[path], file.Dependency = true, append(file.Dependency, path)
		}
		return new("." + string(d.FullName()))
	}
	for m := range reflect.TypeFor[durabletask.TaskHubSidecarServiceClient]().Methods() {
		request, answer := m.Type.In(1), m.Type.Out(0)
		receive, streams := answer.MethodByName("Recv")
		if streams {
			answer = receive.Type.Out(0)
		}
		service.Method = append(service.Method, &descriptorpb.MethodDescriptorProto{
			Name: new(m.Name), InputType: nameOf(request), OutputType: nameOf(answer), ServerStreaming: new(streams),
		})
	}
	return protodesc.NewFile(file, protoregistry.GlobalFiles)
}

package server

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
)

// operationRequest is what interceptors get as the request of an operation.
type operationRequest struct {
	op    *api.Operation
	value any   // nil if it cannot be decoded
	err   error // why not; the caller learns that only if it may make the call
	bytes int
}

// operationAnswer is what they get as the answer.
type operationAnswer struct {
	*wrapperspb.BytesValue
	value any
}

// operationOf returns the operation of a gRPC method, or nil.
func operationOf(method string) *api.Operation {
	if name, ok := strings.CutPrefix(method, "/"+api.GRPCService+"/"); ok {
		return api.Lookup(name)
	}
	return nil
}

// operationsService describes the gRPC service that has a method for each row of the table of operations.
func (s *Server) operationsService() *grpc.ServiceDesc {
	service := &grpc.ServiceDesc{ServiceName: api.GRPCService}
	for _, op := range api.Operations() {
		service.Methods = append(service.Methods, grpc.MethodDesc{
			MethodName: op.Name,
			Handler: func(_ any, ctx context.Context, read func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
				var body wrapperspb.BytesValue
				if err := read(&body); err != nil {
					return nil, err
				}
				req := &operationRequest{op: op, bytes: len(body.Value)}
				req.value, req.err = op.DecodeRequest(body.Value)
				return intercept(ctx, req, &grpc.UnaryServerInfo{FullMethod: op.GRPCMethod()}, func(ctx context.Context, _ any) (any, error) {
					return s.operate(ctx, req)
				})
			},
		})
	}
	return service
}

func (s *Server) operate(ctx context.Context, req *operationRequest) (any, error) {
	if req.err != nil {
		return nil, req.err
	}
	call, err := operationCall(ctx, req.op)
	if err != nil {
		return nil, err
	}
	answer, err := s.backend.Operations().Do(ctx, req.op, call, req.value)
	if err != nil {
		return nil, err
	}
	data, err := api.EncodeForGRPC(answer)
	if err != nil {
		return nil, fmt.Errorf("encode the answer: %w", err)
	}
	return operationAnswer{wrapperspb.Bytes(data), answer}, nil
}

// operationCall reads the metadata of a call.
func operationCall(ctx context.Context, op *api.Operation) (call api.Call, err error) {
	call.Run, call.Trace = run(ctx), traceOf(ctx, nil)
	call.NoPayloads = omitsPayloads(ctx)
	if op.Need.Where == api.InHub {
		if call.Hub, err = taskHub(ctx); err != nil {
			return call, err
		}
	}
	if op.Effect != api.Reads {
		call.Identity, err = identityOrNew(ctx)
	}
	return call, err
}

// errOlderProgram refuses a call that only an older release has.
var errOlderProgram = api.Errorf(api.CodeNotSupported, "this program was built with an older release of Reprise than the node; "+
	"rebuild it with the release of the node, or upgrade the reprise command")

// refuseUnknown answers a call of a method that the server does not have. It comes before the metrics and the audit log,
// in which strangers must not make up names.
func refuseUnknown(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if service != nil {
		return handler(service, stream)
	}
	if strings.HasPrefix(info.FullMethod, "/reprise.v1.") && !strings.HasPrefix(info.FullMethod, "/"+api.GRPCService+"/") {
		return status.Error(codes.Unimplemented, errOlderProgram.Error())
	}
	return status.Errorf(codes.Unimplemented, "unknown method %.200s", info.FullMethod)
}

// withOperations completes a table by gRPC method with a column of the table of operations.
func withOperations[T any](column func(*api.Operation) T, byMethod map[string]T) map[string]T {
	for _, op := range api.Operations() {
		byMethod[op.GRPCMethod()] = column(op)
	}
	return byMethod
}

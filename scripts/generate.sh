#!/bin/sh
# Generates the Go code in api/ from the proto files in api/proto. The result is committed,
# so only a change of the proto files needs these tools:
#   protoc 3.21 or later (Debian: protobuf-compiler)
#   go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
#   go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
set -eu
cd "$(dirname "$0")/.."
PATH="$(go env GOPATH)/bin:$PATH"
module=github.com/reprise-run/reprise

# All messages, and the services of Reprise.
rm -f api/reprisev1/*.pb.go
protoc -I api/proto \
  --go_out=. --go_opt=module=$module \
  --go-grpc_out=. --go-grpc_opt=module=$module \
  reprise/durabletask/v1/common.proto \
  reprise/durabletask/v1/history.proto \
  reprise/durabletask/v1/management.proto \
  reprise/durabletask/v1/work.proto \
  api/proto/reprise/v1/*.proto

# The service of the Durable Task protocol: gRPC code without a descriptor; see api/doc.go.
protoc -I api/proto \
  --go-grpc_out=. --go-grpc_opt=module=$module \
  reprise/durabletask/v1/service.proto

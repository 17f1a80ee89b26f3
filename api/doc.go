// Package api has the public gRPC services of a node. The proto files are in api/proto;
// scripts/generate.sh generates the Go code.
//
//   - api/durabletask has the messages of the Durable Task protocol, and
//     its service, TaskHubSidecarService.
//   - api/reprisev1 has the services that this protocol lacks.
//   - internal/wire converts between these messages and package history.
//
// # Names
//
// A program may contain another copy of the Durable Task protocol, and two messages with
// the same name would cause a panic at its start. So our messages have a package of their
// own; their names are not sent. The name of the service is sent, and must be exactly
// TaskHubSidecarService. That is why service.proto has no package and no descriptor. For
// gRPC reflection, a node makes the descriptor itself, and does not register it.
//
// # Differences from the protocol
//
// Payloads are BytesValue, while the protocol has StringValue. Both are the same on the
// wire. Fields from 50001 on exist only in Reprise.
package api

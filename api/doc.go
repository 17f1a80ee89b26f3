// Package api has what callers and nodes say to each other: operations, their requests and answers, and errors.
//
// # Operations
//
// Each thing that a caller can ask of a cluster is one row in a table; see [Operation]. The rows stand in the file of their
// subject, with the types that only they use. A node binds a handler to each row, and all interfaces follow from that:
// client.Do in Go, a route of the HTTP API with its OpenAPI description, and a method of [GRPCService].
//
// # Requests to leaders
//
// A type whose name ends in Params is the request of an operation. Callers send it as JSON. A type whose name ends in
// Request is what a node then asks of the leader of a partition. Most stand in the files *requests.go, with their answers.
// Nodes of two releases send them to each other as msgpack, so their fields keep their names.
//
// # Errors
//
// Each error of a call has a [Code]; see [CodeOf].
//
// # Protobuf
//
// Protobuf serves the Durable Task protocol, the stream of workers, and the calls that running services make all the time.
// The proto files are in api/proto; scripts/generate.sh generates the Go code.
//
//   - api/durabletask has the messages of the Durable Task protocol, and
//     its service, TaskHubSidecarService.
//   - api/reprisev1 has the services of Reprise.
//   - internal/wire converts between these messages and package history.
//
// A program may contain another copy of the Durable Task protocol, and two messages with
// the same name would cause a panic at its start. So our messages have a package of their
// own; their names are not sent. The name of the service is sent, and must be exactly
// TaskHubSidecarService. That is why service.proto has no package and no descriptor. For
// gRPC reflection, a node makes the descriptor itself, and does not register it.
//
// Payloads are BytesValue, while the protocol has StringValue. Both are the same on the
// wire. Fields from 50001 on exist only in Reprise.
package api

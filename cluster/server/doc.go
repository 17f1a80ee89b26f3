// Package server is the gRPC server of a node. TaskHubSidecarService is compatible with the
// service of the Durable Task protocol; the services of package reprisev1 offer the rest.
//
// Package embedded runs it for you. Use it yourself only to serve a node that cluster.Start
// has started.
//
// The package only translates between wire messages and the requests of partition/leader.
// [Backend], which the rooms of a node implement, does the work. Package internal/wire translates events
// and failures, and status.go translates errors into codes.
//
// The server reads this metadata of a call:
//   - taskhub: the task hub; the default is "default"
//   - reprise-request-id, reprise-request-time: the ID of a request that changes something,
//     and when it was first sent, in nanoseconds since 1970; see api.RequestIdentity
//   - reprise-cluster: if it is set, any other cluster refuses a message or a call with a receipt
//   - reprise-dispensable: if it is set, a read is refused first under overload
//   - reprise-no-payloads: if it is set, the answer has no payloads; see api.Omission
//   - reprise-by-activity: if it is set, a freeze accepts the request until all activities have ended
//
// If a call fails, the trailer reprise-error has the code of the error; see api.Code.
package server

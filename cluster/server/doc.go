// Package server is the gRPC server of a node. TaskHubSidecarService is compatible with the
// service of the Durable Task protocol; the services of package reprisev1 offer the rest.
//
// Package embedded runs it for you. Use it yourself only to serve a node that cluster.Start
// has started.
//
// The package only translates between wire messages and the requests of package api, which also has the keys of the
// metadata. [Backend], which the rooms of a node implement, does the work. Package internal/wire translates events and
// failures, and status.go translates errors.
package server

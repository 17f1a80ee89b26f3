// Package httpapi serves the HTTP management API of Durable Functions on a node. Scripts, webhooks and
// monitoring tools use it to start, read and steer orchestrations and entities; see docs/reference/http-api.md.
//
// Package embedded serves it on the node's HTTP port. With a node of package cluster:
//
//	mux.Handle(httpapi.Path+"/", httpapi.New(node, logger))
//
// The table in routes.go lists all routes with their roles, and openapi.yaml describes them for callers.
// Errors become status codes only in errors.go.
package httpapi

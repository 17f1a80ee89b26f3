// Package httpapi serves a cluster over HTTP; see docs/reference/http-api.md. It has two parts:
//
//   - Each operation of package api, at [OperationsPath]. operations.go serves all of them from their table, and
//     operationsopenapi.go describes them. Beside them, blobs.go uploads and downloads blobs.
//   - The management API of Durable Functions, at [Path]. The table in routes.go lists its routes with their roles, and
//     openapi.yaml describes them.
//
// Package embedded serves both on the node's HTTP port. With a node of package cluster:
//
//	handler := httpapi.New(node, logger)
//	mux.Handle(httpapi.OperationsPath+"/", handler.Operations())
//	mux.Handle(httpapi.Path+"/", handler)
//
// Errors become status codes only in errors.go.
package httpapi

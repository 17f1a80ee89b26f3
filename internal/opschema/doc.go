// Package opschema has the JSON schemas of the requests and answers of operations, for the OpenAPI description and for
// tools of coding agents.
//
// A schema follows from its Go type when the program runs. Only the descriptions are generated: comments.json has the
// doc comments of the types and their fields. After a change of those, run:
//
//	go test ./internal/opschema -rewrite
//
// The inference of the schema library cannot do this job, because it refuses types that contain themselves, such as a
// failure with its causes.
package opschema

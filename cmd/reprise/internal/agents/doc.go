// Package agents has "reprise mcp", which lets a coding agent call a cluster with the Model Context Protocol.
//
// Each tool is a row of the table of operations in package api; see tools.go. The row gives the tool its name, the schema
// of its arguments, and the flag that it needs. The node checks the caller's role, and makes the answer. This package only
// keeps that answer short.
package agents

// Package purgejob purges the instances that match a filter, for a caller who waits for the outcome. The
// gRPC and the HTTP API both offer that.
package purgejob

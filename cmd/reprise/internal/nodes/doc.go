// Package nodes has the commands that run nodes (server, up, demo) and those for their files (init, access,
// token, payload-key). Up and demo run their nodes as child processes; see processes.go.
package nodes

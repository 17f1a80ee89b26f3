// Package blobs writes and reads the content of blobs, piece by piece. Activities, clients and the HTTP API share it.
// Each gives it an [Access] with its own way to the cluster.
package blobs

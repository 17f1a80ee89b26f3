// Package blobhttp moves the content of a blob through an HTTP request. The HTTP API and the console share it.
//
// A transfer may take any time, whatever time limits its server has. It ends when no byte has moved for [Stall].
package blobhttp

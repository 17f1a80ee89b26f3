// Package workerwire has the notes between a Go worker and its node; package workerconn carries them.
//
// Workers and nodes of different releases meet. So the names of methods and fields never change, and a side sends a
// new note only if the other one has said that it knows it.
package workerwire

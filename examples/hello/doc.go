// Command hello is the program of the README. It charges a card, and waits for a minute. Kill it meanwhile and start it
// again: it does not charge again. It keeps its state in the folder "data".
//
//	go run ./examples/hello
package main

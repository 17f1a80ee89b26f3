// Command chat handles the messages of each room in order, with a run that exists only while people write.
//
//	go run ./examples/chat
//
// A sender does not know whether the room has a run. RunAndRaise gives the message to the open run, or starts
// the next one with it. A run ends only when TryReceive finds no message, so none is lost between two runs.
//
// Each message has an ID. If a sender repeats it, it counts once, also after the end of its run.
package main

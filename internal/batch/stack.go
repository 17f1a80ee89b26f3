package batch

// GrowStack enlarges the stack of a new goroutine. User code with a JSON decoder needs more
// than the initial 2 KiB. Growing the stack later, with many frames to copy, took 5 % of
// the processor time of a node.
//
//go:noinline
func GrowStack() byte {
	var room [4 << 10]byte
	return room[zero&(len(room)-1)]
}

// growRunnerStack is GrowStack with twice the room, which the calls that lead to an episode need. GrowStack stays
// small because each waiting orchestration keeps its stack, whereas the goroutines of a Runner end soon.
//
//go:noinline
func growRunnerStack() byte {
	var room [8 << 10]byte
	return room[zero&(len(room)-1)]
}

// zero is a variable so that the compiler cannot remove the array.
var zero int

// Package stall notices that this process has stood still, as after SIGSTOP or while it was swapped out.
//
// Meanwhile the others give its work up, and may repeat or undo it. What they had sent still waits in its sockets, and
// looks new. So a process that wakes up must not begin what it finds. It needs only its own monotonic clock for that.
package stall

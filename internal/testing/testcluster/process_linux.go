package testcluster

import "syscall"

// childAttributes puts a node in its own process group, so that Ctrl-C reaches only the
// parent. The kernel kills the node when the parent ends, even if SIGSTOP has paused the
// node.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

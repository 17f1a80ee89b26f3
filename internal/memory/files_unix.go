//go:build unix

package memory

import "syscall"

// MaxFiles returns how many files the process may open; 0: that is not known.
func MaxFiles() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return uint64(limit.Cur)
}

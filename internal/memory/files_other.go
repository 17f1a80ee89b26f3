//go:build !unix

package memory

// MaxFiles returns 0, because this system does not limit the files of a process.
func MaxFiles() uint64 { return 0 }

package testcluster

import (
	"errors"
	"os"
	"time"
)

// Usage is the resource usage of a process.
type Usage struct {
	CPU          time.Duration // user and system, since the process began
	PeakRSSBytes int64         // since the process began or [Node.ResetPeak]
	WrittenBytes int64         // handed to the disk, since the process began
}

// ErrUsageUnknown means that the usage of processes is unknown on this system.
var ErrUsageUnknown = errors.New("what a process uses is known on Linux only")

// Usage returns the resource usage of the process; zero if none runs.
func (n *Node) Usage() (Usage, error) {
	pid := n.pid()
	if pid == 0 {
		return Usage{}, nil
	}
	return usageOf(pid)
}

// OwnUsage returns the resource usage of this process.
func OwnUsage() (Usage, error) { return usageOf(os.Getpid()) }

// FamilyCPU returns the processor time of a process and of its children that run now.
func FamilyCPU(pid int) (cpu time.Duration, _ error) {
	for _, member := range append(childrenOf(pid), pid) {
		u, err := usageOf(member)
		if err != nil {
			return 0, err
		}
		cpu += u.CPU
	}
	return cpu, nil
}

// ResetOwnPeak is [Node.ResetPeak] for this process.
func ResetOwnPeak() error { return resetPeak(os.Getpid()) }

// ResetPeak sets the peak of memory to the current memory.
func (n *Node) ResetPeak() error {
	pid := n.pid()
	if pid == 0 {
		return nil
	}
	return resetPeak(pid)
}

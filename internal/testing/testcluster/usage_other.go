//go:build !linux

package testcluster

func usageOf(int) (Usage, error) { return Usage{}, ErrUsageUnknown }

func childrenOf(int) []int { return nil }

func resetPeak(int) error { return ErrUsageUnknown }

// OnDisk reports whether the directory is on a disk and not in memory, as far as that is known.
func OnDisk(string) bool { return true }

package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/limiters"
)

// The types that package limiters defines and explains.
type (
	Limiter    = limiters.Limiter
	LimiterKey = limiters.Key
	Allowance  = limiters.Allowance
)

// LimiterAddress is [limiters.Address].
func LimiterAddress(partition uint32, hub history.TaskHub, name string) Address {
	return limiters.Address(partition, hub, name)
}

// LimiterName is [limiters.Name].
func LimiterName(a Address) string { return limiters.Name(a) }

// ReadLimiter is [limiters.Read].
func ReadLimiter(r Reader, a Address) (l Limiter, err error) { return limiters.Read(r, a) }

// WriteLimiter is [limiters.Write].
func WriteLimiter(s Store, a Address, l Limiter) { limiters.Write(s, a, l) }

// DeleteLimiter is [limiters.Delete].
func DeleteLimiter(s Store, a Address) error { return limiters.Delete(s, a) }

// ScanLimitersOf is [limiters.Scan].
func ScanLimitersOf(r Reader, partition uint32, wanted func(history.TaskHub) bool, fn func(Address, Limiter) bool) error {
	return limiters.Scan(r, partition, wanted, fn)
}

// ReadLimiterKey is [limiters.ReadKey].
func ReadLimiterKey(r Reader, a Address, key string) (k LimiterKey, found bool, err error) {
	return limiters.ReadKey(r, a, key)
}

// WriteLimiterKey is [limiters.WriteKey].
func WriteLimiterKey(s Store, a Address, key string, k LimiterKey) { limiters.WriteKey(s, a, key, k) }

// DeleteLimiterKey is [limiters.DeleteKey].
func DeleteLimiterKey(s Store, a Address, key string) { limiters.DeleteKey(s, a, key) }

// LimiterKeysRange is [limiters.KeysRange].
func LimiterKeysRange(a Address, first string) (from, to []byte) { return limiters.KeysRange(a, first) }

// ParseLimiterKey is [limiters.ParseKey].
func ParseLimiterKey(rowKey, value []byte) (a Address, key string, k LimiterKey, err error) {
	return limiters.ParseKey(rowKey, value)
}

// ScanLimiters calls fn with the limiters of a task hub, in no useful order, until it returns false.
func ScanLimiters(r Reader, partition uint32, hub history.TaskHub, fn func(Address, Limiter) bool) error {
	return ScanLimitersOf(r, partition, func(h history.TaskHub) bool { return h == hub }, fn)
}

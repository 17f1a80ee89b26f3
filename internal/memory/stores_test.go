package memory

import (
	"math"
	"testing"
)

func TestStoresFitTheMachine(t *testing.T) {
	for _, c := range []struct {
		budget int64
		cores  int
		files  uint64
		want   Stores
	}{
		{1, 1, 0, Stores{8 << 20, 2048, 2 << 20, 1}},
		{512 << 20, 64, 65536, Stores{32 << 20, 8192, 8 << 20, 1}},
		{2 << 30, 2, 1024, Stores{128 << 20, 256, 48 << 20, 2}},
		{8 << 30, 1, 65536, Stores{864 << 20, 16384, 64 << 20, 1}},
		{64 << 30, 32, math.MaxUint64, Stores{8032 << 20, 1 << 18, 64 << 20, 8}},
	} {
		s := Divide(c.budget).Stores(c.cores, c.files)
		if s != c.want {
			t.Errorf("%d MiB, %d cores, %d files: got %+v, want %+v", c.budget>>20, c.cores, c.files, s, c.want)
		}
		if sum := s.CacheBytes + 2*s.MemTableBytes + 2*min(s.MemTableBytes, MaxLogMemTable); sum != max(c.budget, Minimum)/8 {
			t.Errorf("%d MiB: the stores get %d bytes, want an eighth", c.budget>>20, sum)
		}
	}
}

func TestStoresLeaveTheMachineToTheProgram(t *testing.T) {
	for limit, cache := range map[Limit]int64{
		{Bytes: 64 << 30, Source: FromMachine}:                     128 << 20,
		{Bytes: 512 << 20, Source: FromMachine}:                    32 << 20,
		{Bytes: 64 << 30, Source: FromMachine, WholeProcess: true}: 8032 << 20,
		{Bytes: 64 << 30, Source: FromSetting}:                     8032 << 20,
	} {
		if got := limit.Budget().Stores(8, 0).CacheBytes; got != cache {
			t.Errorf("%+v: the cache has %d MiB, want %d", limit, got>>20, cache>>20)
		}
	}
}

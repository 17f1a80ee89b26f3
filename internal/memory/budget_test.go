package memory

import "testing"

func TestOneSlowWorkerHoldsUpNoOther(t *testing.T) {
	for total, other := range map[int64]int64{Minimum: mib, 512 * mib: 32 * mib, 640 * mib: 32 * mib} {
		if pool := Divide(total).FromWorkers; !pool.TryTake(32*mib) || !pool.TryTake(other) {
			t.Errorf("with %d MiB, a result of %d MiB waits behind the largest one", total/mib, other/mib)
		}
	}
}

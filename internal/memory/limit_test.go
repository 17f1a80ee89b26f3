package memory

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	mib  = 1 << 20
	none = math.MaxInt64
)

func TestLimit(t *testing.T) {
	for name, c := range map[string]struct {
		around          surroundings
		setting         int64
		source          Source
		whole, embedded int64
	}{
		"the setting comes first":     {surroundings{512 * mib, 1024 * mib, 4096 * mib}, 300 * mib, FromSetting, 300 * mib, 300 * mib},
		"then GOMEMLIMIT":             {surroundings{512 * mib, 1024 * mib, 4096 * mib}, 0, FromGo, 512 * mib, 256 * mib},
		"unless the cgroup has less":  {surroundings{2048 * mib, 1024 * mib, 4096 * mib}, 0, FromCgroup, 1024 * mib, 512 * mib},
		"then the cgroup":             {surroundings{none, 1024 * mib, 4096 * mib}, 0, FromCgroup, 1024 * mib, 512 * mib},
		"unless the machine has less": {surroundings{none, 9223372036854771712, 4096 * mib}, 0, FromMachine, 2048 * mib, 2048 * mib},
		"then the machine":            {surroundings{none, none, 4096 * mib}, 0, FromMachine, 2048 * mib, 2048 * mib},
	} {
		if got, want := c.around.limit(c.setting, true), (Limit{c.whole, c.source, true}); got != want {
			t.Errorf("%s: a server gets %+v, want %+v", name, got, want)
		}
		if got, want := c.around.limit(c.setting, false), (Limit{c.embedded, c.source, false}); got != want {
			t.Errorf("%s: an embedded node gets %+v, want %+v", name, got, want)
		}
	}
}

func TestSharesLeaveRoom(t *testing.T) {
	for _, total := range []int64{Minimum, 256 * mib, 64 << 30} {
		b := Divide(total)
		sum := b.BlockCache + b.MemTables + b.Transit + b.Executions + b.Replays.Size() + b.LightReplays.Size() + b.Instances.Size() + b.Attempts.Size() + b.Calls.Size() + b.Waits.Size() + b.Answers.Size() + b.ToWorkers.Size()
		if sum > total*7/8 {
			t.Errorf("the shares of %d bytes have %d", total, sum)
		}
	}
	if tiny, least := Divide(1), Divide(Minimum); tiny.MemTables != least.MemTables || tiny.Total != 1 {
		t.Errorf("a budget of one byte: %+v", tiny)
	}
}

func TestLimitsOfTheSystem(t *testing.T) {
	if s := system(); s.machine < 64*mib || s.cgroup < mib {
		t.Errorf("this system has %+v", s)
	}
	for _, c := range []struct {
		bytes uint64
		err   error
		want  int64
	}{{256 * mib, nil, 256 * mib}, {math.MaxUint64, nil, none}, {0, nil, 7}, {0, memlimit.ErrNoLimit, 7}} {
		if got := bytesOf(func() (uint64, error) { return c.bytes, c.err }, 7); got != c.want {
			t.Errorf("%d, %v: got %d, want %d", c.bytes, c.err, got, c.want)
		}
	}
}

func TestThrottleLimit(t *testing.T) {
	const cgroup = "proc/self/cgroup"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroups":      {nil, none},
		"in a namespace":  {map[string]string{cgroup: "0::/\n", "sys/fs/cgroup/memory.high": "268435456\n"}, 256 * mib},
		"without a limit": {map[string]string{cgroup: "0::/\n", "sys/fs/cgroup/memory.high": "max\n"}, none},
		"the parent has the limit": {map[string]string{
			cgroup: "1:cpu:/\n0::/shop.slice/a:b\n", "sys/fs/cgroup/shop.slice/a:b/memory.high": "max\n",
			"sys/fs/cgroup/shop.slice/memory.high": "536870912\n", "sys/fs/cgroup/other.slice/memory.high": "1048576\n",
		}, 512 * mib},
		"the process has left its namespace": {map[string]string{cgroup: "0::/../other\n", "sys/fs/cgroup/memory.high": "268435456\n"}, none},
		"nonsense":                           {map[string]string{cgroup: "?\n0::/\n", "sys/fs/cgroup/memory.high": "-1\n"}, none},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := throttleLimit(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

package memory

import (
	"math"
	"testing"
	"testing/fstest"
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

func TestCgroupLimit(t *testing.T) {
	const (
		cgroup = "proc/self/cgroup"
		mounts = "proc/self/mountinfo"
		disk   = "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
		v2     = disk + "30 22 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		v1     = disk + "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		v1None = "9223372036854771712\n"
	)
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroups": {nil, none},
		"v2 in a namespace": {map[string]string{
			cgroup: "0::/\n", mounts: v2, "sys/fs/cgroup/memory.max": "268435456\n", "sys/fs/cgroup/memory.high": "max\n",
		}, 256 * mib},
		"v2 without a limit": {map[string]string{cgroup: "0::/\n", mounts: v2, "sys/fs/cgroup/memory.max": "max\n"}, none},
		"v2, the parent has the limit": {map[string]string{
			cgroup: "0::/shop.slice/orders.service\n", mounts: v2,
			"sys/fs/cgroup/shop.slice/orders.service/memory.max": "max\n", "sys/fs/cgroup/shop.slice/memory.max": "536870912\n",
			"sys/fs/cgroup/other.slice/memory.max": "1048576\n",
		}, 512 * mib},
		"v2, memory.high is lower": {map[string]string{
			cgroup: "0::/a:b\n", mounts: v2, "sys/fs/cgroup/a:b/memory.max": "536870912\n", "sys/fs/cgroup/a:b/memory.high": "268435456\n",
		}, 256 * mib},
		"v2, the process has left its namespace": {map[string]string{cgroup: "0::/../other\n", mounts: v2, "sys/fs/cgroup/memory.max": "268435456\n"}, none},
		"v2 at a path with a space": {map[string]string{
			cgroup: "0::/\n", mounts: `30 22 0:26 / /my\040groups rw - cgroup2 none rw`, "my groups/memory.max": "268435456\n",
		}, 256 * mib},
		"v1 without a limit": {map[string]string{cgroup: "4:memory:/\n", mounts: v1, "sys/fs/cgroup/memory/memory.limit_in_bytes": v1None}, 9223372036854771712},
		"v1 beside an empty v2": {map[string]string{
			cgroup: "4:memory:/jobs/7\n1:cpu:/\n0::/\n", mounts: v1 + "46 36 0:42 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/memory/jobs/7/memory.limit_in_bytes": v1None, "sys/fs/cgroup/memory/jobs/memory.limit_in_bytes": "536870912\n",
		}, 512 * mib},
		"v1, only the container's group is mounted": {map[string]string{
			cgroup: "4:blkio,memory:/docker/ab\n", mounts: "40 36 0:36 /docker/ab /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,blkio,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": v1None, "sys/fs/cgroup/memory/memory.stat": "cache 4096\nhierarchical_memory_limit 268435456\n",
		}, 256 * mib},
		"v1, another group is mounted": {map[string]string{
			cgroup: "4:memory:/docker/abc\n", mounts: "40 36 0:36 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "268435456\n",
		}, none},
		"nonsense": {map[string]string{cgroup: "?\n0::/\n", mounts: "a - b\n" + v2, "sys/fs/cgroup/memory.max": "-1\n"}, none},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

package memory

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// throttleLimit returns the lowest memory.high of the process's cgroup and of those above it, or math.MaxInt64. Above
// that limit, the kernel slows the process down until it is useless. Package memlimit reads only the limit at which
// the process is killed. root is the root of the file system.
func throttleLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // a system without cgroups has no such files
	_, group, _ := strings.Cut(string(groups), "0::/")
	group, _, _ = strings.Cut(group, "\n")
	for dir := path.Join("sys/fs/cgroup", group); strings.HasPrefix(dir, "sys/fs/cgroup"); dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, dir+"/memory.high")
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 { // else "max"
			limit = min(limit, n)
		}
	}
	return limit
}

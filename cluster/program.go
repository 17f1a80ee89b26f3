package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/local"
)

// program returns a hash of the executable file; empty if the file cannot be read. Leaders try
// parked instances again with programs that have not tried them yet.
var program = sync.OnceValue(func() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
})

// programOf identifies the program of a node.
func programOf(cfg Config) string {
	if cfg.Program != "" {
		return cfg.Program
	}
	return program()
}

// programs implements [leader.Config].Programs.
func (n *Node) programs(name string) (all []string) {
	bound, binding := n.code.Orchestrations(), n.members.BindingOrchestration
	if entity, ok := strings.CutPrefix(name, "@"); ok {
		name, bound, binding = entity, n.code.Entities(), n.members.BindingEntity
	}
	if slices.Contains(bound, name) {
		all = append(all, local.CodeID(programOf(n.cfg), n.code.hash()))
	}
	for _, node := range binding(name) {
		if p := n.members.CodeOf(node); !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	if n.directory.Any() {
		all = append(all, "workers")
	}
	return all
}

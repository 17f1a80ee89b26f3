package memory

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Source says where a budget comes from.
type Source string

// The sources, in the order in which they count.
const (
	FromSetting Source = "setting"
	FromGo      Source = "GOMEMLIMIT"
	FromCgroup  Source = "cgroup"
	FromMachine Source = "machine"
)

// assumedMachine is the memory of a machine that does not tell.
const assumedMachine = 8 << 30

// Limit is how much memory a node may use.
type Limit struct {
	Bytes  int64
	Source Source
	// WholeProcess is set if the process runs nothing but the node, so that Bytes includes the program.
	WholeProcess bool
}

// Minimum returns the smallest number of bytes that the node can keep to.
func (l Limit) Minimum() int64 {
	if l.WholeProcess {
		return 2 * Minimum
	}
	return Minimum
}

// Available returns how much memory the cgroup and the machine let the process have.
func Available() int64 { return min(system().cgroup, system().machine) }

// OfProcess returns the limit of a node that has the process to itself. setting is 0 if there is none.
func OfProcess(setting int64) Limit { return look().limit(setting, true) }

// OfNode returns the limit that ctx carries. Without one, the node is embedded: it leaves half of the
// process's memory to the program around it. setting is 0 if there is none.
func OfNode(ctx context.Context, setting int64) Limit {
	if l, ok := ctx.Value(limitKey{}).(Limit); ok {
		return l
	}
	return look().limit(setting, false)
}

type limitKey struct{}

// WithLimit returns a context for the start of a node with this limit.
func WithLimit(ctx context.Context, l Limit) context.Context {
	return context.WithValue(ctx, limitKey{}, l)
}

// surroundings are the limits around a process, in bytes. A limit that does not exist is math.MaxInt64.
type surroundings struct{ goLimit, cgroup, machine int64 }

func look() surroundings {
	s := system()
	s.goLimit = debug.SetMemoryLimit(-1)
	return s
}

// system returns the limits of the operating system.
var system = sync.OnceValue(func() surroundings {
	return surroundings{
		cgroup:  min(bytesOf(memlimit.FromCgroup, math.MaxInt64), throttleLimit(os.DirFS("/"))),
		machine: bytesOf(memlimit.FromSystem, assumedMachine),
	}
})

// bytesOf returns the limit that a provider knows. An error says that there is none, or that the system does not tell.
func bytesOf(provider memlimit.Provider, otherwise int64) int64 {
	if n, err := provider(); err == nil && n > 0 {
		return int64(min(n, math.MaxInt64))
	}
	return otherwise
}

func (s surroundings) limit(setting int64, wholeProcess bool) Limit {
	l := Limit{WholeProcess: wholeProcess}
	switch {
	case setting > 0:
		l.Bytes, l.Source = setting, FromSetting
		return l
	case s.goLimit < math.MaxInt64 && s.goLimit <= s.cgroup:
		l.Bytes, l.Source = min(s.goLimit, s.machine), FromGo
	case s.cgroup < s.machine:
		l.Bytes, l.Source = s.cgroup, FromCgroup
	default:
		l.Bytes, l.Source = s.machine/2, FromMachine
		return l
	}
	if !wholeProcess {
		l.Bytes /= 2
	}
	return l
}

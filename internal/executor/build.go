package executor

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// hosts numbers the nodes and workers that the process has started. In production, each is the first one. A test may give
// the next one other code, under the same name.
var hosts atomic.Int64

// TrustReleaseNames lets the hosts of one process share a build if their releases have one name. It is for simulations
// that name each change of their code.
var TrustReleaseNames atomic.Bool

// nextBuild identifies the code of a host that starts. Two hosts must get the same build only if they have the same code, so
// the name of the release is not enough: it often stays when the code changes. It still counts, so that an operator can
// declare the same executable a new release. The result is 0 without a name, and if the executable cannot be read.
func nextBuild(release string) history.Build {
	if release == "" {
		return 0
	}
	sum, err := executableSum()
	if err != nil {
		return 0
	}
	var host int64
	if !TrustReleaseNames.Load() {
		host = hosts.Add(1)
	}
	return history.Build(xxhash.Sum64(fmt.Appendln(nil, sum, host, release))) | 1
}

// executableSum is several times faster than [Program], which a named release does not wait for.
var executableSum = sync.OnceValues(func() (uint64, error) {
	path, err := os.Executable()
	if err != nil {
		return 0, err
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	hash := xxhash.New()
	_, err = io.Copy(hash, f)
	return hash.Sum64(), err
})

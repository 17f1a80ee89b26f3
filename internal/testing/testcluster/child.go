package testcluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"runtime"
	"time"

	"github.com/reprise-run/reprise/internal/nodeproc"
)

// variable is the environment variable with the [Spec] of a node process.
const variable = "REPRISE_TEST_NODE"

// Spec configures a node process.
type Spec struct {
	// Role selects the function that [Main] calls.
	Role string
	Name string
	// Dir is the directory of this node.
	Dir string
	// The addresses of this node, host:port.
	APIAddr, PeerAddr, GossipAddr, ControlAddr string
	// HTTPAddr is where the node serves the console; empty: nowhere.
	HTTPAddr string
	// Peers are all nodes of the cluster, including this one.
	Peers []Peer
	// Extra is [Config].Extra.
	Extra string
	// Partitions is the number of partitions for [RunNode]. 0: the default.
	Partitions int
}

// Peer is the name and the addresses of a node.
type Peer struct{ Name, PeerAddr, GossipAddr string }

// Self returns the spec of this process. Only roles may call it.
func Self() Spec {
	var s Spec
	if err := json.Unmarshal([]byte(os.Getenv(variable)), &s); err != nil {
		Fatal(fmt.Errorf("read %s: %w", variable, err))
	}
	return s
}

// Main does nothing in a normal process. In a node process, it runs the role and exits. It
// also exits when the parent process ends. The Go runtime is configured as in the reprise
// program.
func Main(roles map[string]func()) {
	if os.Getenv(variable) == "" {
		return
	}
	spec := Self()
	role, ok := roles[spec.Role]
	if !ok {
		Fatal(fmt.Errorf("no role %q", spec.Role))
	}
	nodeproc.Prepare()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // ends with the parent
		os.Exit(3)
	}()
	role()
	os.Exit(0)
}

// Fatal logs a message and ends the node process.
func Fatal(err error) {
	fmt.Fprintln(os.Stderr, "test node:", err)
	os.Exit(1)
}

// Serve serves the control port: /report returns the result of report as JSON, and there
// are the profiles of net/http/pprof and further handlers. When the port is open, the
// parent regards the process as started. Serve does not return.
func Serve(spec Spec, report func(r *http.Request) (any, error), more map[string]http.HandlerFunc) {
	mux := http.NewServeMux()
	mux.HandleFunc("/serving", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/report", func(w http.ResponseWriter, r *http.Request) {
		answer, err := report(r)
		if err == nil {
			err = json.NewEncoder(w).Encode(answer)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	for path, h := range more {
		mux.HandleFunc(path, h)
	}
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("/debug/pprof/mutex", sampled(func(rate int) { runtime.SetMutexProfileFraction(rate) }, mutexFraction))
	mux.HandleFunc("/debug/pprof/block", sampled(runtime.SetBlockProfileRate, int(blockRate)))
	l, err := net.Listen("tcp", spec.ControlAddr)
	if err != nil {
		Fatal(fmt.Errorf("open the control port: %w", err))
	}
	Fatal(http.Serve(l, mux))
}

// The runtime samples one in mutexFraction waits for a mutex, and one wait of any kind for each blockRate of waiting.
const (
	mutexFraction = 5
	blockRate     = 10 * time.Millisecond
)

// sampled serves a profile that the runtime collects only on request. Sampling costs time, so it ends with the request.
func sampled(setRate func(int), rate int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		setRate(rate)
		defer setRate(0)
		pprof.Index(w, r)
	}
}

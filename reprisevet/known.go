package reprisevet

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

const reprisePath = "github.com/reprise-run/reprise"

// names is a set of functions, methods, types and global variables. It maps the path of a package
// to names with spaces between them. A "*" at the end of a name matches any text. Built-in
// functions have the empty path.
type names map[string]string

func (n names) has(object types.Object) bool {
	if object == nil {
		return false
	}
	path := ""
	if object.Pkg() != nil {
		path = object.Pkg().Path()
	}
	patterns, ok := n[path]
	if _, variable := object.(*types.Var); !ok || variable && !isGlobal(object) {
		return false
	}
	name := localName(object)
	for pattern := range strings.FieldsSeq(patterns) {
		if prefix, open := strings.CutSuffix(pattern, "*"); name == pattern || open && strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// forbidden lists what an orchestrator must not use.
var forbidden = []struct {
	kind  kind
	names names
}{
	{clock, names{"time": "Now Since Until"}},
	{sleep, names{"time": "Sleep After AfterFunc Tick NewTimer NewTicker Timer.Reset Ticker.Reset"}},
	{goroutine, names{"sync": "WaitGroup.Go", "context": "AfterFunc"}},
	{channel, names{"reflect": "Value.Send Value.Recv Value.TrySend Value.TryRecv"}},
	{selection, names{"reflect": "Select"}},
	{random, names{
		"math/rand":              "ExpFloat64 Float* Int* NormFloat64 Perm Read Seed Shuffle Uint*",
		"math/rand/v2":           "ExpFloat64 Float* Int* N NormFloat64 Perm Shuffle Uint*",
		"crypto/rand":            "*",
		"hash/maphash":           "MakeSeed",
		"uuid":                   "New*",
		"github.com/google/uuid": "New NewString NewRandom NewUUID NewV6 NewV7",
	}},
	{network, names{
		"net":          "Dial* Listen* Lookup* Resolve* Interface* Conn.* conn.* PacketConn.* IPConn.* TCPConn.* UDPConn.* UnixConn.* TCPListener.* UnixListener.*",
		"net/http":     "Get Head Post PostForm ListenAndServe* Serve ServeTLS Client.* Server.* Transport.RoundTrip RoundTripper.* ResponseWriter.*",
		"net/rpc":      "Dial* Client.*",
		"net/smtp":     "Dial SendMail Client.*",
		"crypto/tls":   "Dial* Listen Conn.*",
		"database/sql": "DB.* Conn.* Tx.* Stmt.*",

		"google.golang.org/grpc": "ClientConn.* ClientConnInterface.*",
	}},
	{files, names{
		"os": "Chdir Chmod Chown Chtimes CopyFS Create* DirFS File.* Lchown Link Lstat Mkdir* Open* Pipe " +
			"Read* Remove* Rename Root.* Stat Stdin Symlink Truncate WriteFile",
		"io/ioutil":     "ReadDir ReadFile TempDir TempFile WriteFile",
		"path/filepath": "EvalSymlinks Glob Walk WalkDir",
		"fmt":           "Scan Scanf Scanln",
		"archive/zip":   "OpenReader",
		"crypto/tls":    "LoadX509KeyPair",
		"text/template": "ParseFiles ParseGlob Template.ParseFiles Template.ParseGlob",
		"html/template": "ParseFiles ParseGlob Template.ParseFiles Template.ParseGlob",
	}},
	{environment, names{
		"os":            "Args Clearenv Environ Executable ExpandEnv Get* Hostname LookupEnv Setenv StartProcess TempDir Unsetenv User*",
		"os/exec":       "LookPath Cmd.CombinedOutput Cmd.Output Cmd.Run Cmd.Start Cmd.Wait",
		"os/user":       "Current Lookup*",
		"syscall":       "Environ Get* Setenv",
		"flag":          "Arg Args Bool Duration Float64 Int Int64 Lookup NArg String Uint Uint64",
		"path/filepath": "Abs",
		"runtime":       "GOMAXPROCS NumCPU NumGoroutine ReadMemStats",
	}},
	{lock, names{
		"sync": "Mutex.Lock Mutex.TryLock RWMutex.Lock RWMutex.RLock RWMutex.Try* Locker.Lock Cond.Wait WaitGroup.Wait Once.Do",

		"golang.org/x/sync/semaphore": "Weighted.Acquire Weighted.TryAcquire",
	}},
	{smuggledContext, names{
		"context":  "Background TODO WithDeadline* WithTimeout*",
		"net/http": "Request.Context",
		"testing":  "common.Context TB.Context",
	}},
}

// writers maps the index of a parameter to the functions that change what it refers to.
var writers = map[int]names{
	receiver: {
		"bytes":          "Buffer.Write* Buffer.Read* Buffer.Reset Buffer.Truncate",
		"strings":        "Builder.Write* Builder.Reset",
		"container/list": "List.Init List.Insert* List.Move* List.Push* List.Remove",
		"sync":           "Map.Clear Map.Compare* Map.Delete Map.LoadAndDelete Map.LoadOrStore Map.Store Map.Swap",
	},
	0: {
		"":              "clear copy delete",
		"encoding/json": "Decoder.Decode",
		"flag":          "BoolVar DurationVar Float64Var Int64Var IntVar StringVar TextVar Uint64Var UintVar Var",
		"maps":          "Copy DeleteFunc Insert",
		"slices":        "Reverse Sort SortFunc SortStableFunc",
		"sort":          "Float64s Ints Slice SliceStable Sort Stable Strings",
	},
	1: {"encoding/json": "Unmarshal", "encoding/json/v2": "Unmarshal UnmarshalDecode UnmarshalRead"},
}

var (
	// Only orchestrators get values of these types.
	orchestratorTypes = names{reprisePath: "Orchestration OrchestrationCall Section RetryContext"}
	// A durable call needs a value of one of these types.
	durableTypes = names{reprisePath: "Orchestration OrchestrationCall Section Sender"}
	// The order of these calls matters, although they have no parameter of the durableTypes.
	durableMethods = names{reprisePath: "Orchestration.Timer Orchestration.Sleep* Orchestration.Wait* Orchestration.Go Orchestration.Background " +
		"Orchestration.Within Orchestration.WithoutPlace Orchestration.Patched Orchestration.DeprecatePatch Orchestration.NewID " +
		"Orchestration.Recorded Orchestration.Rand Orchestration.Cancel Asked.Reply"}
	// The order of these calls does not matter, although they have such a parameter.
	handlerSetters = names{reprisePath: "Query.Handle Update.Check"}
	// Values of these types only name code, so it does not matter when a program sets them.
	descriptorTypes = names{reprisePath: "Activity Orchestrator Entity Operation Event Query Update Queue Limiter"}
	// Functions with a parameter of these types look like activities or operations of entities.
	activityTypes = names{"context": "Context", reprisePath: "EntityContext"}

	skippedOnReplay = names{reprisePath: "OrchestrationCall.Once"}
	queryHandling   = names{reprisePath: "Query.Handle"}
	clientPackage   = names{reprisePath + "/client": "*"}
	contextType     = names{"context": "Context"}
	atomics         = names{"sync/atomic": "*"}
	logging         = names{"log/slog": "*"}
	loggerTypes     = names{"log/slog": "Logger", "log": "Logger"}
	logFiles        = names{"os": "Stdout Stderr"}
	lazySetup       = names{"sync": "Once*"}
	generatorTypes  = names{"math/rand": "Rand Source* Zipf", "math/rand/v2": "Rand Source ChaCha8 PCG Zipf"}
	channelBuiltins = names{"": "make close len"}
	channelSources  = names{"time": "After Tick", "context": "Context.Done"}

	sorters      = names{"slices": "Sort*", "sort": "Float64s Ints Slice SliceStable Sort Stable Strings StringSlice.Sort IntSlice.Sort Float64Slice.Sort"}
	mapListers   = names{"maps": "All Keys Values", "reflect": "Value.MapKeys"}
	mapVisitors  = names{"sync": "Map.Range", "maps": "DeleteFunc"}
	textWriters  = names{"strings": "Builder.Write*", "bytes": "Buffer.Write*", "fmt": "Fprint*"}
	appender     = names{"": "append"}
	orderKeepers = names{"": "append", "slices": "All AppendSeq Backward Chunk Clone Collect Concat DeleteFunc Values", "strings": "Join Builder.String", "bytes": "Buffer.Bytes Buffer.String", "fmt": "Sprint*"}
)

// forbiddenKind says why an orchestrator must not use a function or variable; 0 if no table lists it.
func forbiddenKind(object types.Object) kind {
	for _, row := range forbidden {
		if row.names.has(object) {
			return row.kind
		}
	}
	if clientPackage.has(object) && takes(object.Type(), contextType) {
		return clientCall
	}
	return 0
}

// knownSummary returns the summary of a function whose code is not analyzed.
func knownSummary(object types.Object) summary {
	return summary{Sorts: sorters.has(object), Unordered: mapListers.has(object), Visits: mapVisitors.has(object)}
}

// knownWrite returns the parameter that a built-in function or one of the standard library changes.
func knownWrite(callee types.Object) (index int, ok bool) {
	if f, function := callee.(*types.Func); function && atomics.has(f) && !strings.HasPrefix(f.Name(), "Load") {
		if f.Signature().Recv() != nil {
			return receiver, true
		}
		return 0, true
	}
	for index, functions := range writers {
		if functions.has(callee) {
			return index, true
		}
	}
	return 0, false
}

// isDurable reports whether object is a function of package reprise whose calls must keep their order.
func isDurable(object types.Object) bool {
	f, ok := object.(*types.Func)
	if !ok || f.Pkg() == nil || f.Pkg().Path() != reprisePath {
		return false
	}
	return durableMethods.has(f) || takes(f.Type(), durableTypes) && !handlerSetters.has(f)
}

// isOrchestrator reports whether n is a function that can only run as part of an orchestrator.
func (c *checker) isOrchestrator(n ast.Node) bool {
	s := c.signature(n)
	return s != nil && takes(s, orchestratorTypes)
}

// takes reports whether t is a function with a parameter of one of the wanted types.
func takes(t types.Type, wanted names) bool {
	if t == nil {
		return false
	}
	s, ok := t.Underlying().(*types.Signature)
	return ok && slices.ContainsFunc(slices.Collect(s.Params().Variables()), func(p *types.Var) bool {
		return wanted.has(typeName(p.Type()))
	})
}

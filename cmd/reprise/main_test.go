package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/cmd/reprise/internal/nodes"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/settings"
)

// outcome is what a run of the program left.
type outcome struct {
	code           int
	stdout, stderr string
}

func try(t *testing.T, stdin string, args ...string) outcome {
	t.Helper()
	var stdout, stderr bytes.Buffer
	code := run(t.Context(), args, strings.NewReader(stdin), &stdout, &stderr)
	return outcome{code, stdout.String(), stderr.String()}
}

// backend answers for the instances of the tests.
type backend struct {
	started chan api.StartRequest
	entityBackend
	asked
	backupBackend
	repairBackend
	hubBackend
	scheduleBackend
	uncalled
}

// uncalled has the methods that only tests with a real node need. It is one level deeper, so the other parts hide its methods.
type uncalled struct{ server.Backend }

func (uncalled) RefusesPlain(history.TaskHub) bool { return false }

func (*backend) MemoryBudget() memory.Budget         { return memory.Divide(1 << 30) }
func (*backend) ClusterID() string                   { return "c" }
func (*backend) CountRefusal(history.TaskHub, error) {}

func (b *backend) instance(id history.InstanceID) (api.Instance, error) {
	in := api.Instance{
		Ref: api.InstanceRef{Hub: "default", ID: id}, Name: "o", Execution: "0123",
		Created: time.Unix(1, 0), Updated: time.Unix(2, 0), Waiting: []string{"activity a, attempt 2"}, HistoryEvents: 4,
		Deadline: time.Unix(9, 0), CancelRequested: time.Unix(8, 0), CancelReason: "no more",
	}
	switch id {
	case "none":
		return in, api.ErrNotFound
	case "failed":
		in.Status, in.Failure = history.Failed, &history.Failure{Message: "no stock"}
	case "panicked":
		in.Status = history.Failed
		in.Failure = &history.Failure{Type: history.FailurePanic, Message: "boom", Stack: "shop.fulfil\n\t/src/shop.go:12\nshop.run\n\t/src/shop.go:7\n"}
	case "live":
		in.Status = history.Running
	case "parked":
		in.Status, in.Parked = history.Running, "it does otherwise"
		in.Waiting = []string{"fitting code: it does otherwise", `event "go"`}
	case "canceled":
		in.Status = history.Canceled
	case "terminated":
		in.Status, in.Output = history.Terminated, history.Payload(`"enough"`)
	case "silent":
		in.Status = history.Completed
	default:
		in.Status, in.Output = history.Completed, history.Payload(`{"a": [1]}`)
	}
	return in, nil
}

func (b *backend) StartInstance(_ context.Context, r api.StartRequest) (api.StartAnswer, error) {
	if r.Instance.ID == "taken" {
		return api.StartAnswer{}, api.ErrExists
	}
	b.started <- r
	return api.StartAnswer{Execution: r.Execution, Started: true}, nil
}

func (b *backend) Cancel(_ context.Context, r api.CancelRequest) error {
	if err := history.ValidateReason(r.Reason); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	_, err := b.instance(r.Instance.ID)
	return err
}

func (b *backend) Raise(_ context.Context, r api.RaiseRequest) error {
	if r.Name == "flood" {
		return api.ErrFull
	}
	if r.Instance.ID == "late" && r.RefuseEnded {
		return api.ErrEnded
	}
	_, err := b.instance(r.Instance.ID)
	return err
}

func (b *backend) Status(_ context.Context, r api.StatusRequest) (api.Instance, error) {
	return b.instance(r.Instance.ID)
}

func (b *backend) Wait(ctx context.Context, r api.WaitRequest) (api.Instance, error) {
	if r.Instance.ID == "endless" || r.Instance.ID == "parked" {
		<-ctx.Done()
		return api.Instance{}, ctx.Err()
	}
	return b.instance(r.Instance.ID)
}

func (b *backend) History(_ context.Context, r api.HistoryRequest) (api.HistoryPage, error) {
	switch r.Instance.ID {
	case "none":
		return api.HistoryPage{}, api.ErrNotFound
	case "new":
		return api.HistoryPage{}, nil
	}
	return api.HistoryPage{Events: []history.Event{
		{ID: history.NoID, Time: time.Unix(1, 0), Body: history.OrchestratorStarted{}},
		{ID: 0, Time: time.Unix(1, 0), Body: &history.TaskScheduled{Name: "a", Input: history.Payload(`1`)}},
		{ID: 1, Time: time.Unix(1, 0), Body: &history.PatchApplied{Patch: "new"}},
		{ID: history.NoID, Time: time.Unix(1, 0), Body: &history.UpdateRequested{Request: "r1", Sent: time.Unix(1, 0).UTC(), Name: "price", Input: history.Payload(`7`)}},
		{ID: 2, Time: time.Unix(1, 0), Body: &history.UpdateCompleted{Request: "r1", Sent: time.Unix(1, 0).UTC(), Name: "price", Failure: &history.Failure{Message: "no", Code: "shop.no"}}},
	}}, nil
}

func (*backend) Streams(context.Context, api.StreamsRequest) ([]history.StreamInfo, error) {
	return nil, nil
}

func (b *backend) Describe(context.Context) (api.Cluster, error) {
	return api.Cluster{
		ID: "c", Self: "n1", FormatLevel: cluster.FormatLevel, Nodes: []api.Node{{Name: "n1", State: api.NodeAlive, ClockAhead: -90 * time.Second, ClockWrong: true, Orchestrations: []string{"o", "o@2.0"}, Activities: strings.Split(strings.Repeat("a ", 13)+"a", " "), Entities: []string{"account"}}},
		Partitions: []api.Partition{{ID: 1, Leader: "n1", Slots: []api.SlotRange{{First: 0, Last: 4095}},
			Replicas: []api.Replica{{Node: "n1", Voter: true, Applied: 77, Reachable: true}}}},
	}, nil
}

// serve serves a backend on a port and names it in the environment.
func serve(t *testing.T) *backend {
	t.Helper()
	b := &backend{started: make(chan api.StartRequest, 16), repairBackend: repairBackend{make(chan api.ResolveParams, 1)}, entityBackend: entityBackend{make(chan api.SignalRequest, 16)}}
	serveBackend(t, b)
	return b
}

func serveBackend(t *testing.T, b server.Backend) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.NewFor(b, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
}

func TestExitCodesAndOutput(t *testing.T) {
	serve(t)
	file := filepath.Join(t.TempDir(), "input.json")
	if err := os.WriteFile(file, []byte(`{"b":2}`), 0o644); err != nil {
		t.Fatal(err)
	}
	empty := t.TempDir()
	for _, c := range []struct {
		args   string
		stdin  string
		code   int
		stdout string // all of it, where it is not empty
		stderr string // a part of it
	}{
		{args: "start o --id i", code: 0, stdout: "i\n"},
		{args: "start o --id i --wait", code: 0, stdout: "{\"a\": [1]}\n"},
		{args: "start o --id silent --wait", code: 0, stdout: "null\n"},
		{args: "start o --id i --input -", stdin: `[1]`, code: 0, stdout: "i\n"},
		{args: "start o --id i --input @" + file, code: 0, stdout: "i\n"},
		{args: "wait i", code: 0, stdout: "{\"a\": [1]}\n"},
		{args: "terminate live --reason enough", code: 0},

		{args: "start o --cancel-after -1s", code: 2, stderr: "must be above 0"},
		{args: "cancel live", code: 0},
		{args: "cancel live --reason changed-my-mind", code: 0},
		{args: "cancel", code: 2, stderr: "cancel ID"},
		{args: "cancel a/b", code: 2, stderr: "none of / \\ # ? is allowed"},
		{args: "cancel none", code: 3},
		{args: "cancel i --reason " + strings.Repeat("x", 1025), code: 5, stderr: "at most 1024"},
		{args: "raise live approved", code: 0},
		{args: "raise live approved --data -", stdin: `{"ok":true}`, code: 0},
		{args: "raise i", code: 2, stderr: "name of an event"},
		{args: "raise a/b approved", code: 2, stderr: "none of / \\ # ? is allowed"},
		{args: "raise i approved --data {", code: 2, stderr: "--data is not JSON"},
		{args: "raise none approved", code: 3, stderr: "raise event"},
		{args: "raise i flood", code: 5, stderr: "too many messages wait"},

		{args: "cluster remove", code: 2, stderr: "accepts 1 arg"},
		{args: "cluster remove n2", code: 5, stderr: "n2 is alive"},
		{args: "cluster remove n2 --force --keep-certificates", code: 0, stdout: "n2 is removed. \"reprise cluster\" shows how other nodes take over its replicas.\n"},
		{args: "cluster revoke sha256:12", code: 2, stderr: "64 hexadecimal digits"},
		{args: "cluster revoke missing.crt", code: 2, stderr: "read the certificate"},
		{args: "cluster remove n9 --force", code: 3, stderr: "no such node: \"n9\""},

		{args: "complete " + tokenOf("i"), code: 0},
		{args: "complete " + tokenOf("i") + " --data 7", code: 0},
		{args: "complete " + tokenOf("none"), code: 5, stderr: "attempt is stale"},
		{args: "complete i", code: 2, stderr: "not a token"},
		{args: "complete", code: 2, stderr: "want the token"},
		{args: "complete " + tokenOf("i") + " --data {", code: 2, stderr: "--data is not JSON"},
		{args: "fail " + tokenOf("i") + " --message no", code: 0},
		{args: "fail " + tokenOf("i"), code: 2, stderr: "--message"},
		{args: "fail " + tokenOf("none") + " --message no --final", code: 5},

		{args: "wait failed", code: 1, stderr: "no stock"},
		{args: "start o --id failed --wait", code: 1, stderr: "Failed"},
		{args: "wait canceled", code: 1, stderr: "Canceled"},
		{args: "wait terminated", code: 1, stderr: "enough"},

		{args: "frobnicate", code: 2, stderr: "unknown command"},
		{args: "statsu i --id x", code: 2, stderr: "Did you mean this?\n\tstatus"},
		{args: "--address 127.0.0.1:1 statsu i", code: 2, stderr: `unknown command "statsu"`},
		{args: "start", code: 2, stderr: "want the name of one orchestration"},
		{args: "start o --frobnicate", code: 2, stderr: "unknown flag: --frobnicate\nRun \"reprise help start\" for usage."},
		{args: "recover inspect --frobnicate", code: 2, stderr: `Run "reprise help recover inspect"`},
		{args: "start o --timeout soon", code: 2, stderr: "soon"},
		{args: "start o --timeout -1s", code: 2, stderr: "negative"},
		{args: "start o --input {", code: 2, stderr: "not JSON"},
		{args: "start o --input @/does/not/exist", code: 2, stderr: "no such file"},
		{args: "start o --input -", stdin: "nope", code: 2, stderr: "standard input is not JSON"},
		{args: "start o --id a/b", code: 2, stderr: "none of / \\ # ? is allowed"},
		{args: "start o --id @e", code: 2, stderr: "begins with @"},
		{args: "status @account@c0", code: 2, stderr: `"reprise entity" to show an entity`},
		{args: "start o --id=", code: 2, stderr: "is empty"},
		{args: "start o --task-hub a#b", code: 2, stderr: "task hub"},
		{args: "status a?b", code: 2, stderr: "instance ID"},
		{args: "status " + strings.Repeat("x", 257), code: 2, stderr: "257 bytes"},
		{args: "status i -o xml", code: 2, stderr: "json or table"},
		{args: "status", code: 2, stderr: "one instance ID"},
		{args: "batch failed", code: 2, stderr: "one instance ID"},
		{args: "batch retry i --undone maybe", code: 2, stderr: "use redo or keep"},
		{args: "status i --tls-cert x", code: 2, stderr: "--tls-ca"},
		{args: "up --nodes 0", code: 2, stderr: "1 to 9"},
		{args: "demo --dir /does/not/exist", code: 2, stderr: "no such file"},
		{args: "recover", code: 2, stderr: "--data-dir"},
		{args: "recover n1", code: 2, stderr: "n1"},
		{args: "recover --data-dir " + empty + " --lost n2", code: 2, stderr: "no data directory of a node"},
		{args: "recover --data-dir " + empty + " --group one", code: 2, stderr: `--group "one"`},
		{args: "recover --data-dir " + empty + " --report " + file, code: 2, stderr: "not a report"},
		{args: "recover --data-dir " + empty + " --report /does/not/exist", code: 2, stderr: "no such file"},
		{args: "recover inspect", code: 2, stderr: "--data-dir"},
		{args: "recover inspect --data-dir /does/not/exist", code: 2, stderr: "no data directory of a node"},
		{args: "recover inspect --data-dir " + empty + " -o xml", code: 2, stderr: "json or table"},

		{args: "status none", code: 3, stderr: "no such instance\n"},
		{args: "status none --task-hub other", code: 3, stderr: `no such instance in task hub "other"`},
		{args: "wait none", code: 3},
		{args: "history none", code: 3},
		{args: "history none --execution x", code: 3, stderr: `no such instance, or it has no execution "x"`},
		{args: "terminate none", code: 3},
		{args: "start o --id taken", code: 5, stderr: `"taken": orchestration instance already exists; it is Completed` +
			"\n  Nothing was started. Choose another --id, or add --once to get the existing run, or --replace Completed to delete it"},
		{args: "start o --id taken --replace Failed", code: 5, stderr: "already exists"},
		{args: "start o --id taken --replace ended", code: 2, stderr: `there is no status "ended"`},
		{args: "start o --id taken --replace=", code: 2, stderr: `there is no status ""; want some of Pending, Running`},
		{args: "start o --id taken --replace failed,ContinuedAsNew", code: 2, stderr: `there is no status "ContinuedAsNew"`},
		{args: "raise late go", code: 5, stderr: "the instance has ended\n  The event was not stored"},
		{args: "wait endless --timeout 50ms", code: 6, stderr: "(--timeout); the run waits for activity a, attempt 2"},
		{args: "status i --address 127.0.0.1:1,elsewhere", code: 2, stderr: `"elsewhere": want host:port`},
		{args: "status i --address 127.0.0.1:1 --timeout 100ms", code: 4, stderr: "cluster not reachable"},
		{args: "status i --address 127.0.0.1:1 --timeout 100ms", code: 4, stderr: "--address takes"},
		{args: "status i --address 127.0.0.1:99999", code: 2, stderr: "a port of 1 to 65535"},
		{args: "status i --address 127.0.0.1:", code: 2, stderr: "a port of 1 to 65535"},
	} {
		t.Run(c.args[:min(len(c.args), 40)], func(t *testing.T) {
			got := try(t, c.stdin, strings.Fields(c.args)...)
			if got.code != c.code || !strings.Contains(got.stderr, c.stderr) {
				t.Errorf("exit code %d, want %d\nstderr: %swant in it: %s", got.code, c.code, got.stderr, c.stderr)
			}
			if c.code != 0 && got.stdout != "" || c.stdout != "" && got.stdout != c.stdout {
				t.Errorf("stdout %q, want %q", got.stdout, c.stdout)
			}
			if (got.stderr != "") != (c.code != 0) {
				t.Errorf("exit code %d with stderr %q", got.code, got.stderr)
			}
		})
	}
}

func TestStartOfAnExistingID(t *testing.T) {
	b := serve(t)
	use, replace := api.ReuseKeep, api.ReuseReplace
	for flags, want := range map[string]api.ReusePolicy{
		"":                         {},
		"--replace=running,Failed": {history.Running: replace, history.Failed: replace},
		"--replace Completed,Failed,Canceled,Terminated": {history.Completed: replace, history.Failed: replace, history.Canceled: replace, history.Terminated: replace},
		"--once": {history.Pending: use, history.Running: use, history.Suspended: use, history.Completed: use, history.Failed: use, history.Canceled: use, history.Terminated: use},
		"--replace Completed,Failed,Canceled,Terminated --once": {history.Pending: use, history.Running: use, history.Suspended: use, history.Completed: replace, history.Failed: replace, history.Canceled: replace, history.Terminated: replace},
	} {
		got := try(t, "", append([]string{"start", "o", "--id", "i"}, strings.Fields(flags)...)...)
		if got.code != 0 || got.stdout != "i\n" {
			t.Errorf("%s: exit code %d, %s", flags, got.code, got.stderr)
			continue
		}
		if r := <-b.started; r.Reuse == nil || !maps.Equal(r.Reuse, want) {
			t.Errorf("%s: %v, want %v", flags, r.Reuse, want)
		}
	}
}

func TestStartedWithWhatWasGiven(t *testing.T) {
	b := serve(t)
	if got := try(t, "", "start", "o", "--input", `{"a":1}`, "--task-hub", "h", "--version", "2"); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	r := <-b.started
	if r.Name != "o" || string(r.Input) != `{"a":1}` || r.Instance.Hub != "h" || r.Version != "2" || len(r.Instance.ID) != 32 || r.Identity.ID == "" {
		t.Errorf("started %+v", r)
	}
	if try(t, "", "start", "o"); (<-b.started).Input != nil {
		t.Error("no input is not absent")
	}
}

func TestJSONForms(t *testing.T) {
	serve(t)
	var in instances.InstanceJSON
	if err := json.Unmarshal([]byte(try(t, "", "status", "i", "-o", "json").stdout), &in); err != nil {
		t.Fatal(err)
	}
	if in.CancelRequest == nil || in.CancelRequest.Reason != "no more" || in.CancelRequest.Time.Unix() != 8 || in.Deadline.IsZero() || in.Deadline.Unix() != 9 {
		t.Errorf("status %+v", in)
	}
	if in.RuntimeStatus != "Completed" || in.InstanceID != "i" || string(in.Input) != "null" || in.HistoryEvents != 4 || len(in.Waiting) != 1 {
		t.Errorf("status %+v", in)
	}
	var events []instances.EventJSON
	if err := json.Unmarshal([]byte(try(t, "", "history", "i", "-o", "json").stdout), &events); err != nil {
		t.Fatal(err)
	}
	if len(events) != 5 || events[0].Type != "OrchestratorStarted" || events[1].Type != "TaskScheduled" || events[0].Position != 1 || events[4].Position != 5 {
		t.Errorf("history %+v", events)
	}
	for i, want := range []string{``, `{"input":1,"name":"a"}`, `{"patch":"new"}`,
		`{"input":7,"name":"price","requestId":"r1","sent":"1970-01-01T00:00:01Z"}`,
		`{"failure":{"code":"shop.no","message":"no"},"name":"price","requestId":"r1","result":null,"sent":"1970-01-01T00:00:01Z"}`} {
		var got []byte
		if events[i].Fields != nil {
			var err error
			if got, err = json.Marshal(events[i].Fields); err != nil {
				t.Fatal(err)
			}
		}
		if string(got) != want {
			t.Errorf("fields of %s: %s, want %s", events[i].Type, got, want)
		}
	}
	var d bytes.Buffer
	if err := json.Compact(&d, []byte(try(t, "", "cluster", "-o", "json").stdout)); err != nil {
		t.Fatal(err)
	}
	if want := `{"clusterId":"c","answeredBy":"n1","layout":0,` +
		`"nodes":[{"name":"n1","state":"alive","apiAddress":"","peerAddress":"","gossipAddress":"",` +
		`"orchestrations":["o","o@2.0"],"activities":["a"` + strings.Repeat(`,"a"`, 13) + `],"entities":["account"],"running":0,"clockAheadNanos":-90000000000,"clockWrong":true,"diskFreeBytes":0,"diskSizeBytes":0,"diskLow":false,"diskFull":false,"release":"","formatLevel":0}],` +
		`"partitions":[{"id":1,"slots":[{"first":0,"last":4095}],"leader":"n1","preferred":"","epoch":0,` +
		`"replicas":[{"node":"n1","serverId":"","voter":true,"appliedIndex":77,"reachable":true}]}],"formatLevel":8,"losses":[{"node":"n1","stops":[1]}]}`; d.String() != want {
		t.Errorf("cluster\n%s, want\n%s", d.String(), want)
	}
}

func TestTables(t *testing.T) {
	serve(t)
	for command, parts := range map[string][]string{
		"status i":  {"Completed", "activity a, attempt 2", `{"a": [1]}`},
		"history i": {"\n   2  ", "OrchestratorStarted", `#0 TaskScheduled "a"`},
		"cluster":   {"n1", "alive", "0-4095", "77", "o, o@2.0", "a, … (14)  account\n", "1m30s behind, WRONG", "CLOCK: the clock of n1 is 1m30s behind the clocks of most nodes"},
	} {
		got := try(t, "", strings.Fields(command)...)
		for _, part := range parts {
			if got.code != 0 || !strings.Contains(got.stdout, part) {
				t.Errorf("%s does not show %q:\n%s%s", command, part, got.stdout, got.stderr)
			}
		}
	}
}

func TestServerRefusesBadSettings(t *testing.T) {
	dir := t.TempDir()
	config := func(text string) string {
		name := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	free := "127.0.0.1:0"
	for name, c := range map[string]struct {
		args   []string
		code   int
		stderr string
	}{
		"no name":          {[]string{"--data-dir", dir, "--api-addr", free}, 2, "name"},
		"no directory":     {[]string{"--name", "n1", "--api-addr", free}, 2, "--data-dir"},
		"port in use":      {[]string{"--name", "n1", "--data-dir", dir, "--api-addr", taken.Addr().String()}, 2, "already in use"},
		"not loopback":     {[]string{"--name", "n1", "--data-dir", dir, "--api-addr", free, "--peer-addr", "0.0.0.0:0"}, 2, "not loopback"},
		"HTTP port in use": {[]string{"--name", "n1", "--data-dir", dir, "--api-addr", free, "--peer-addr", free, "--gossip-addr", free, "--http", taken.Addr().String()}, 2, "HTTP address " + taken.Addr().String()},
		"pprof alone":      {[]string{"--name", "n1", "--data-dir", dir, "--api-addr", free, "--pprof"}, 2, "--http"},
		"unknown key":      {[]string{"--config", config("nmae: n1\n")}, 2, `line 1: unknown setting "nmae"`},
		"file of 0.6":      {[]string{"--config", config("name: n1\nrecommended: true\n")}, 2, `line 2: unknown setting "recommended"; remove it`},
		"hidden key":       {[]string{"--config", config("attached: true\n")}, 2, "unknown setting"},
		"bad value":        {[]string{"--config", config("partitions: many\n")}, 2, "partitions"},
		"bad YAML":         {[]string{"--config", config("a: [")}, 2, "configuration"},
		"no such file":     {[]string{"--config", "/does/not/exist"}, 2, "no such file"},
		"log level":        {[]string{"--name", "n1", "--data-dir", dir, "--log-level", "loud"}, 2, "loud"},
		"half of TLS":      {[]string{"--name", "n1", "--data-dir", dir, "--tls-cert", "x"}, 2, "--tls-ca"},
		"an argument":      {[]string{"n1"}, 2, "n1"},
		"no gossip key":    {[]string{"--name", "n1", "--data-dir", dir, "--gossip-key", "/does/not/exist"}, 2, "gossip key"},
	} {
		t.Run(name, func(t *testing.T) {
			got := try(t, "", append([]string{"server"}, c.args...)...)
			if got.code != c.code || !strings.Contains(got.stderr, c.stderr) || got.stdout != "" {
				t.Errorf("%+v; want code %d and %q", got, c.code, c.stderr)
			}
		})
	}
}

// TestSettingsOverride: the command line before the environment before the file.
func TestSettingsOverride(t *testing.T) {
	name := filepath.Join(t.TempDir(), "config.yaml")
	text := "name: file\npartitions: 3\nsamples: true\njoin: [a, b]\nlabel: [gpu=true]\ndata-dir: file\n"
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REPRISE_NAME", "environment")
	t.Setenv("REPRISE_DATA_DIR", "environment")
	cmd := nodes.ServerCommand(&cli.Program{})
	f := cmd.Flags()
	if err := f.Parse([]string{"--name", "line", "--config", name}); err != nil {
		t.Fatal(err)
	}
	if err := settings.Read(f, t.Logf); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"name": "line", "data-dir": "environment", "partitions": "3", "samples": "true", "join": "[a,b]", "label": "[gpu=true]"} {
		if got := f.Lookup(flag).Value.String(); got != want {
			t.Errorf("--%s is %s, want %s", flag, got, want)
		}
	}
	t.Setenv("REPRISE_PARTITIONS", "many")
	if err := settings.Read(nodes.ServerCommand(&cli.Program{}).Flags(), t.Logf); err == nil || !strings.Contains(err.Error(), "REPRISE_PARTITIONS") {
		t.Errorf("a bad variable: %v", err)
	}
}

// The place of a panic is what its author wants to know first.
func TestStatusOfPanic(t *testing.T) {
	serve(t)
	got := try(t, "", "status", "panicked")
	if words := strings.Join(strings.Fields(got.stdout), " "); !strings.Contains(words, "Failure panic: boom Failed at shop.fulfil (/src/shop.go:12)") {
		t.Errorf("it says\n%s", got.stdout)
	}
}

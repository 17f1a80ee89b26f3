//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
)

var (
	// The input of an export says what it does, and is also its ID.
	exportRun  = reprise.NewOrchestrator[string, string]("export")
	exportStep = reprise.NewActivity[string, string]("export.step")
)

func bindExportRun(r *reprise.Registry, release string) {
	reprise.Bind(r, exportRun, func(o *reprise.Orchestration, mode string) (string, error) {
		switch mode {
		case "idle":
			return "", nil
		case "panics":
			if release == "bad" {
				panic("a bug")
			}
			return "", nil
		case "continues":
			if err := o.Sleep(time.Minute); err != nil {
				return "", err
			}
			return "", exportRun.ContinueAsNew(o, "idle")
		case "parent":
			return exportRun.Call(o, "fails")
		case "retries":
			return exportStep.Call(o, mode, reprise.Retry(2, time.Minute))
		case "hangs":
			return exportStep.Call(o, mode, reprise.ScheduleToClose(time.Second))
		}
		return exportStep.Call(o, mode)
	})
}

func bindExportStep(r *reprise.Registry, release string) {
	reprise.Bind(r, exportStep, func(ctx context.Context, mode string) (string, error) {
		if release != "bad" {
			return "", nil
		}
		if mode == "hangs" {
			<-ctx.Done()
			time.Sleep(time.Second) // until its run has ended
		}
		return "", reprise.NewError("refused", "a bug")
	})
}

func (w *testCluster) exporter(release string, bind func(*reprise.Registry, string)) *testGoWorker {
	r := reprise.NewRegistry()
	bind(r, release)
	return w.goWorker("w-"+release, "n3", r, func(c *goworker.Config) { c.Program = release })
}

func startExports(w *testCluster, modes ...string) {
	for _, mode := range modes {
		w.launch(w.nodes["n3"], startOf("export", mode, mode))
	}
	time.Sleep(10 * time.Second) // simulated; the runs fail or wait
}

// showsReleases checks the status, the release and the other releases of a run, and then those of its attempts.
func showsReleases(w *testCluster, id, want string) {
	w.t.Helper()
	in := w.status(w.nodes["n3"], refOf(id))
	drawn, err := w.nodes["n3"].Timeline(w.within(time.Minute), api.TimelineRequest{Instance: in.Ref})
	got := fmt.Sprintf("%v %s%v", in.Status, in.Release, in.OtherReleases)
	for _, row := range drawn.Rows {
		for _, s := range row.Segments {
			if s.Release != "" {
				got += fmt.Sprintf(" #%d:%s", s.Attempt, s.Release)
			}
		}
	}
	if err != nil || got != want {
		w.t.Errorf("%s shows %q, want %q: %v", id, got, want, err)
	}
}

func countsForRelease(w *testCluster, release string, want int64) {
	w.t.Helper()
	got, err := w.nodes["n3"].CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", Filter: history.Filter{Release: release}})
	if err != nil || got.Groups[""] != want {
		w.t.Errorf("release %q has touched %v runs, want %d: %v", release, got.Groups, want, err)
	}
}

func (w *testCluster) rewindRelease(release string) (int64, error) {
	return w.nodes["n3"].StartJob(w.within(time.Minute), manage.JobRequest{
		ID: "repair", Execution: history.ExecutionID(strings.Repeat("a", 32)), Hub: "default", Filter: history.Filter{Release: release},
		Change: history.Change{Action: history.Rewind}, Identity: api.RequestIdentity{ID: "repair", Sent: time.Now()},
	})
}

func TestOneJobRepairsWhatTheActivitiesOfAReleaseHaveTouched(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		w.exporter("v1", bindExportRun)
		bad := w.exporter("bad", bindExportStep)
		startExports(w, "idle", "fails", "parent", "retries", "hangs")
		bad.stop()
		for _, node := range []string{"n1", "n2"} {
			w.crash(node)
			time.Sleep(5 * time.Second) // simulated; another node takes over
			w.start(node, 3)
			w.ready()
		}
		showsReleases(w, "fails", "Failed v1[bad] #1:bad")
		showsReleases(w, "parent", "Failed v1[bad]")
		showsReleases(w, "retries", "Running v1[bad] #1:bad")
		w.whySays(refOf("fails"), "Release v1 of your code ran fails last.", "of fails ran on release bad.")
		w.whySays(refOf("retries"), "of retries ran on release bad.")
		countsForRelease(w, "bad", 5) // with the child
		countsForRelease(w, "ba", 0)

		w.exporter("v3", bindExportStep)
		if _, err := w.rewindRelease("\n"); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("a job for a blank release: %v", err)
		}
		if n, err := w.rewindRelease("bad\r\n"); n != 4 || err != nil {
			t.Fatalf("the job has matched %d: %v", n, err)
		}
		time.Sleep(2 * time.Minute) // simulated; the bad release is gone, and the runs end
		showsReleases(w, "retries", "Completed v1[bad v3] #1:bad #2:v3")
		showsReleases(w, "parent", "Completed v1[bad v3]")
		countsForRelease(w, "v3", 5)

		const purge = "/instances?createdTimeFrom=1999-01-01&release="
		for _, c := range []struct{ method, path, want string }{
			{http.MethodGet, "/instances/fails", `"release":"v1","otherReleases":["bad","v3"]`},
			{http.MethodGet, "/search?release=v2", "[]"},
			{http.MethodGet, "/search?release=bad", `"hangs"`},
			{http.MethodDelete, purge, "want a value"},
			{http.MethodDelete, purge + "v1&release=bad", "want one name"},
			{http.MethodDelete, purge + "bad", `"instancesDeleted":5`},
		} {
			r, got := httptest.NewRequestWithContext(w.within(time.Minute), c.method, "http://localhost"+httpapi.Path+c.path, nil), httptest.NewRecorder()
			r.RemoteAddr = "127.0.0.1:1"
			if httpapi.New(w.nodes["n3"].Node, nil).ServeHTTP(got, r); !strings.Contains(got.Body.String(), c.want) {
				t.Errorf("%s %s: got %s, want %s", c.method, c.path, got.Body, c.want)
			}
		}
		showsReleases(w, "idle", "Completed v1[]")
	})
}

func TestAForkShowsTheReleasesThatMadeItsResults(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		w.exporter("v1", bindExportRun)
		old := w.exporter("v2", bindExportStep)
		startExports(w, "works")
		old.stop()
		in := w.status(w.nodes["n3"], refOf("works"))
		req := cluster.AnewRequest{Instance: in.Ref, Event: in.HistoryEvents, Undone: allowRepeats, As: "fork", Execution: "0f", Identity: requestNow("fork")}
		if _, err := w.nodes["n3"].Fork(w.within(time.Minute), req); err != nil {
			t.Fatal(err)
		}
		countsForRelease(w, "v2", 2)
	})
}

func TestARunKeepsTheReleasesOfItsEarlierTurns(t *testing.T) {
	for next, want := range map[string]string{"v3": "Completed v3[bad]", strings.Repeat("0a", 16): "Completed 0a0a0a0a0a0a[bad]"} {
		withPlainNodes(t, func(t *testing.T, w *testCluster) {
			bad := w.exporter("bad", bindExportRun)
			startExports(w, "panics", "continues")
			showsReleases(w, "panics", "Pending bad[]")
			w.whySays(refOf("panics"), "Release bad of your code ran panics last.")
			bad.stop()
			w.exporter(next, bindExportRun)
			startExports(w, "idle")
			time.Sleep(2 * time.Minute) // simulated; the runs move
			showsReleases(w, "panics", want)
			showsReleases(w, "continues", want)
			countsForRelease(w, "bad", 2)
		})
	}
}

func TestRunsShowTheReleaseOfANode(t *testing.T) {
	for _, c := range []struct {
		program string
		want    string
	}{
		{"0123456789abcdef0123456789abcdef01234567\n", "Completed 0123456789ab[] #1:0123456789ab"},
		{"", "Completed []"},
	} {
		bubble(t, func(t *testing.T, w *testCluster) {
			w.configure = func(cfg *cluster.Config) { cfg.Program = c.program }
			w.bind = func(r *reprise.Registry, node string) {
				if node == "n1" {
					bindExportRun(r, "")
					bindExportStep(r, "")
				}
			}
			for _, name := range []string{"n1", "n2", "n3"} {
				w.start(name, 3)
			}
			w.ready()
			ids := strings.Fields("a b c d e f") // so that other nodes lead some
			startExports(w, ids...)
			for _, id := range ids {
				showsReleases(w, id, c.want)
			}
			if _, err := w.rewindRelease("v1"); err != nil {
				t.Errorf("a job for a release: %v", err)
			}
		})
	}
}

func TestATurnThatIsNotRecordedNamesItsRelease(t *testing.T) {
	withPlainNodes(t, func(t *testing.T, w *testCluster) {
		end := make(chan struct{})
		defer close(end)
		bind := func(r *reprise.Registry, _ string) {
			reprise.Bind(r, exportRun, func(o *reprise.Orchestration, mode string) (string, error) {
				err := o.Sleep(time.Minute)
				if mode == "large" {
					return strings.Repeat("x", history.MaxPayloadBytes), err
				}
				if err == nil {
					//reprisevet:ignore the turn must hang
					<-end
				}
				return "", err
			})
		}
		good := w.exporter("v1", bind)
		startExports(w, "loops", "large")
		good.stop()
		w.exporter("bad", bind)
		time.Sleep(3 * time.Minute) // simulated; the turn counts as stuck
		w.whySays(refOf("loops"), "Release bad of your code ran loops last.")
		showsReleases(w, "large", "Failed bad[v1]")
		countsForRelease(w, "bad", 2)
	})
}

func TestANearlyRightNameOfAReleaseIsNoticed(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		s.canary("0123abc", 1, true)
		s.exporter(strings.Repeat("0123abcd", 5), bindExportRun)
		settleWork()
		o, err := s.liveNode().Overview(s.within(time.Minute), "default")
		if err != nil || len(o.Troubles) != 1 || !strings.Contains(o.Troubles[0].Title, "0123abcd0123 are not part of the canary") {
			t.Errorf("the troubles are %+v: %v", o.Troubles, err)
		}
		err = s.liveNode().WithdrawRelease(s.within(time.Minute), "default", "0123abc", false)
		if !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "0123abcd0123") {
			t.Errorf("the withdrawal: %v", err)
		}
		s.withdraw("0123abcd0123", false)
	})
}

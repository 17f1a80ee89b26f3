//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/worker"
)

const claimsWorkerRole = "claims on a worker"

// The program of docs/manage/wrong-results.md.
var (
	reviewClaim   = reprise.NewOrchestrator[string, string]("claim.review")
	fetchClaim    = reprise.NewActivity[string, string]("fetch")
	askModel      = reprise.NewActivity[string, string]("ask")
	chargeFee     = reprise.NewActivity[string, string]("fee.charge")
	payClaim      = reprise.NewActivity[string, string]("claim.pay")
	claimApproval = reprise.NewEvent[string]("approval") // has the summary that the approver has read
)

// auditModel has a schedule that allows no overlap. A job that rewinds one of its runs cannot end while another is open.
var auditModel = reprise.NewOrchestrator[string, string](audit)

const audit = "audit"

func runAudit(o *reprise.Orchestration, claim string) (string, error) {
	if summary, err := askModel.Call(o, claim); err != nil || summary == "wrong" {
		return "", errors.Join(errors.New("the model has failed its audit"), err)
	}
	return claimApproval.Await(o)
}

func runClaimsWorker() {
	c, err := client.Dial(strings.Fields(os.Getenv(workerNodes)))
	if err != nil {
		testcluster.Fatal(err)
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, reviewClaim, runReview)
	reprise.Bind(r, auditModel, runAudit)
	for _, a := range []reprise.Activity[string, string]{fetchClaim, askModel, chargeFee, payClaim} {
		reprise.Bind(r, a, callInsurer)
	}
	go testcluster.Serve(testcluster.Self(), nil, nil)
	if err := worker.Run(context.Background(), c, r, worker.WithProgram(os.Getenv(workerRelease))); err != nil {
		testcluster.Fatal(err)
	}
}

// runReview trusts any approval, as most code does. Its result shows what was approved.
func runReview(o *reprise.Orchestration, claim string) (string, error) {
	if _, err := fetchClaim.Call(o, claim); err != nil {
		return "", err
	}
	summary, err := askModel.Call(o, claim)
	if err != nil {
		return "", err
	}
	if _, err := chargeFee.Call(o, claim); err != nil {
		return "", err
	}
	approved, err := claimApproval.Await(o)
	if err != nil {
		return "", err
	}
	_, err = payClaim.Call(o, claim)
	return summary + ", approved as " + approved, err
}

func callInsurer(ctx context.Context, claim string) (string, error) {
	a := reprise.Attempt(ctx)
	query := url.Values{"claim": {claim}, "step": {a.Name}, "key": {a.Key}, "release": {os.Getenv(workerRelease)}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, testcluster.Self().Extra+"?"+query.Encode(), nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return string(answer), err
}

// insurer is the ledger outside the cluster. It acts once for each key, and gives the release v2 wrong summaries.
type insurer struct {
	asksAnew chan struct{} // gets a value when v3 asks about a claim

	mu      sync.Mutex        // guards the fields below
	answers map[string]string // by key
	effects map[string]int    // by claim and step
}

func (in *insurer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	step, key, release := r.FormValue("step"), r.FormValue("key"), r.FormValue("release")
	if step == askModel.Name() && release == "v3" && r.FormValue("claim") != audit {
		select {
		case in.asksAnew <- struct{}{}:
		default:
		}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, known := in.answers[key]; !known {
		if in.answers[key] = "done"; step == askModel.Name() {
			in.answers[key] = map[string]string{"v1": "right", "v2": "wrong", "v3": "repaired"}[release]
		}
		in.effects[r.FormValue("claim")+" "+step]++
	}
	fmt.Fprint(w, in.answers[key])
}

// statement returns how often a claim was fetched, summarized, charged and paid.
func (in *insurer) statement(claim history.InstanceID) (counts [4]int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i, a := range []reprise.Activity[string, string]{fetchClaim, askModel, chargeFee, payClaim} {
		counts[i] = in.effects[string(claim)+" "+a.Name()]
	}
	return counts
}

// claimsStory is a cluster of three nodes, with one worker at a time.
type claimsStory struct {
	t       *testing.T
	cluster *testcluster.Cluster
	api     *client.Client
	insurer *insurer
	url     string
	worker  *testcluster.Cluster
}

func (s *claimsStory) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *claimsStory) deploy(release string) {
	if s.worker != nil {
		s.worker.Close()
	}
	env := []string{workerRelease + "=" + release, workerNodes + "=" + strings.Join(s.cluster.APIAddrs(), " ")}
	var err error
	s.worker, err = testcluster.Start(s.t.Context(), testcluster.Config{Dir: filepath.Join(s.t.ArtifactDir(), release), Nodes: 1, Role: claimsWorkerRole, Extra: s.url, Env: env})
	s.must(err)
	s.t.Cleanup(s.worker.Close)
	eventually(s.t, release+" has connected", func() bool {
		connected, err := callNode(s.t.Context(), s.cluster.Nodes[0].APIAddr(), "connected", release)
		return err == nil && connected == "true"
	})
}

// open starts claims, and returns when all wait for their approvals.
func (s *claimsStory) open(from, to int) (ids []history.InstanceID) {
	for n := from; n <= to; n++ {
		id := history.InstanceID(fmt.Sprint("claim-", n))
		_, err := client.Run(s.t.Context(), s.api, reviewClaim, string(id), client.WithID(id))
		s.must(err)
		ids = append(ids, id)
	}
	s.awaitApprovers(ids, 1)
	return ids
}

// awaitApprovers returns when each claim has had so many summaries, and waits for an approval.
func (s *claimsStory) awaitApprovers(ids []history.InstanceID, summaries int) {
	s.t.Helper()
	for _, id := range ids {
		eventually(s.t, string(id)+" waits for its approval", func() bool {
			in, err := s.api.Status(s.t.Context(), id)
			if s.must(err); in.Status.Ended() {
				s.t.Fatalf("%s is %v with %s; want it to wait for an approval", id, in.Status, in.Output)
			}
			return s.insurer.statement(id)[1] >= summaries && in.Parked == "" && strings.Contains(fmt.Sprint(in.Waiting), claimApproval.Name())
		})
	}
}

// approve completes claims, which must have this summary.
func (s *claimsStory) approve(ids []history.InstanceID, summary string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	for _, id := range ids {
		s.must(client.Raise(ctx, s.api, id, claimApproval, summary))
	}
	for _, id := range ids {
		in, err := s.api.Wait(ctx, id)
		if want := fmt.Sprintf(`"%s, approved as %s"`, summary, summary); err != nil || string(in.Output) != want {
			s.t.Fatalf("%s is %v with %s, %v; want %s", id, in.Status, in.Output, err, want)
		}
	}
}

// failAudit creates the schedule of the audits, and returns when its first run has failed.
func (s *claimsStory) failAudit() {
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	target, err := client.ScheduledStart(s.api, auditModel, audit)
	s.must(err)
	s.must(s.api.Schedules().Create(ctx, schedule.Spec{Name: audit, Every: schedule.Duration(1000 * 24 * time.Hour), Overlap: schedule.Skip, Target: target}))
	id, err := s.api.Schedules().Trigger(ctx, audit)
	s.must(err)
	if in, err := s.api.Wait(ctx, id); in.Status != history.Failed {
		s.t.Fatalf("the audit is %v, %v; want it to fail", in.Status, err)
	}
	eventually(s.t, "the schedule knows that its run has ended", func() bool {
		v, err := s.api.Schedules().Get(ctx, audit)
		s.must(err)
		return len(v.Running) == 0
	})
}

// killLeaderOfJob kills the node that leads the job, as soon as that has rewound a run.
func (s *claimsStory) killLeaderOfJob(ctx context.Context) (job string, _ error) {
	layout, err := s.api.Cluster(ctx)
	for job == "" && err == nil {
		for j, problem := range s.api.Jobs(ctx) {
			job, err = j.ID, problem
		}
		time.Sleep(5 * time.Millisecond) // nothing announces a job
	}
	if err != nil {
		return "", err
	}
	select {
	case <-s.insurer.asksAnew:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	slot := uint32(history.SlotOf("reprise.jobs", history.InstanceID(job)))
	leads := slices.IndexFunc(layout.Partitions, func(p client.Partition) bool {
		return slices.ContainsFunc(p.Slots, func(r client.SlotRange) bool { return r.First <= slot && slot <= r.Last })
	})
	if err := s.cluster.Node(layout.Partitions[leads].Leader).Kill(); err != nil {
		return job, err
	}
	j, err := s.api.Job(ctx, job)
	if err == nil && j.Status.Ended() {
		err = errors.New("the job has not waited for the open audit")
	}
	return job, err
}

// TestWrongResultsAreRepairedByOneCommand: the release v2 gives 120 runs a wrong summary. 42 of them are approved and paid.
func TestWrongResultsAreRepairedByOneCommand(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes")
	ctx, bank := t.Context(), &insurer{asksAnew: make(chan struct{}, 1), answers: map[string]string{}, effects: map[string]int{}}
	server := httptest.NewServer(bank)
	defer server.Close()
	s := &claimsStory{t: t, insurer: bank, url: server.URL}
	program(t)
	var err error
	s.cluster, err = testcluster.Start(ctx, testcluster.Config{Dir: t.ArtifactDir(), Nodes: 3, Partitions: 3, Role: "plain node"})
	s.must(err)
	defer s.cluster.Close()
	s.must(s.cluster.Balanced(ctx))
	s.api, err = client.Dial(s.cluster.APIAddrs(), client.WithPatience(limit))
	s.must(err)
	defer s.api.Close()
	operator := func(line string) outcome {
		o := command{env: []string{"REPRISE_ADDRESS=" + strings.Join(s.cluster.APIAddrs(), ",")}}.run(t, strings.Fields(line)...)
		t.Logf("$ reprise %s (exit code %d)\n%.3000s%s", line, o.code, o.stdout, o.stderr)
		return o
	}

	s.deploy("v1")
	good := s.open(201, 203)
	s.approve(good, "right")
	s.deploy("v2")
	bad := s.open(1, 120)
	s.approve(bad[:42], "wrong")
	s.failAudit()
	s.deploy("v3")

	if o := operator("rewind claim-1 --from ask --dry-run"); !strings.Contains(o.stdout+o.stderr, "--drop approval") {
		t.Errorf("the plan of an approved run does not ask for a decision on the approval")
	}
	if o := operator("rewind claim-1 --from ask --drop approval --dry-run"); o.code != 0 || !strings.Contains(o.stdout, "new idempotency key") {
		t.Errorf("the plan does not say that the step gets a new key")
	}
	dry := operator("rewind --name claim.review --release v2 --from ask --dry-run")
	if words := strings.Join(strings.Fields(dry.stdout+dry.stderr), " "); !strings.Contains(words, " 120 ask completed") || !strings.Contains(words, " 42 approval received") {
		t.Errorf("the dry run does not say that 42 of 120 runs need a decision")
	}

	var (
		job     string
		nemesis sync.WaitGroup
	)
	openAudit, err := s.api.Schedules().Trigger(ctx, audit) // keeps the job from ending before the kill
	s.must(err)
	brief, cancel := context.WithTimeout(ctx, limit)
	nemesis.Go(func() {
		job, err = s.killLeaderOfJob(brief)
		err = errors.Join(err, s.api.Terminate(ctx, openAudit, nil))
	})
	repair := operator("rewind --release v2 --from ask --drop approval --yes")
	nemesis.Wait()
	if cancel(); repair.code != 0 || err != nil {
		t.Fatalf("the repair has the exit code %d, and the kill the error %v", repair.code, err)
	}
	done, err := s.api.Job(ctx, job)
	if err != nil || done.Done != 120+1 || done.Skipped+done.Failed != 0 {
		t.Fatalf("the job is %+v, %v; want 120 claims and the audit done", done, err)
	}

	s.awaitApprovers(bad, 2)
	for _, id := range bad[42:] {
		if paid := bank.statement(id)[3]; paid != 0 {
			t.Errorf("%s was paid without an approval", id)
		}
	}
	s.approve(bad, "repaired")
	for i, id := range bad {
		if got, want := bank.statement(id), [4]int{1, 2, 1, 1}; got != want {
			t.Errorf("%s was fetched, summarized, charged and paid %v times; want %v", id, got, want)
		}
		in, err := s.api.Status(ctx, id)
		if s.must(err); len(in.Earlier) != 1 || in.Earlier[0].Next != in.Execution || (in.Earlier[0].Status == history.Completed) != (i < 42) {
			t.Fatalf("%s has the earlier executions %+v; want the one of v2", id, in.Earlier)
		}
		wrong := 0
		for e, err := range s.api.History(ctx, id, in.Earlier[0].ID) {
			if s.must(err); e.Body.Kind() == history.KindTaskCompleted && string(history.PayloadOf(e.Body)) == `"wrong"` {
				wrong++
			}
		}
		if wrong != 1 {
			t.Errorf("the earlier execution of %s shows %d wrong summaries, want 1", id, wrong)
		}
		if i == 0 {
			operator("status claim-1")
			if o := operator("status claim-1 --execution " + string(in.Earlier[0].ID)); !strings.Contains(o.stdout, "wrong, approved as wrong") {
				t.Errorf("the command does not show the old result")
			}
		}
	}
	for _, id := range good {
		if got, want := bank.statement(id), [4]int{1, 1, 1, 1}; got != want {
			t.Errorf("%s of the release v1 was fetched, summarized, charged and paid %v times; want %v", id, got, want)
		}
	}
	s.must(s.cluster.Died())
}

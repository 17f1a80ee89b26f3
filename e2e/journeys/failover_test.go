//go:build long

package journeys

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The node that leads a bulk job is killed. The page of the job goes on, the form is sent to another node, and each run
// gets its event once.
func TestLeaderChangesDuringAJob(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	const runs = 900
	s, ctx := openShop(t), t.Context()
	forEachRun := func(do func(history.InstanceID) error) {
		var all errgroup.Group
		all.SetLimit(32)
		for i := range runs {
			all.Go(func() error { return do(history.InstanceID(fmt.Sprint("track-", i))) })
		}
		must(t, all.Wait())
	}
	forEachRun(func(id history.InstanceID) error {
		_, err := client.Run(ctx, s.client, listen, 1, client.WithID(id))
		return err
	})
	must(t, s.Balanced(ctx))
	b := browse(t, s.url("act?action=raise&event=note&name="+listen.Name()))
	b.sees("#consequences", "900 instances")
	form := eval[string](b, "new URLSearchParams(new FormData(document.querySelector('main form'))).toString()")
	watching := map[string]*tab{}
	for _, n := range s.Nodes {
		watching[n.Name()] = b.another(n.ConsoleURL() + "jobs")
		watching[n.Name()].sees("#live", "is live")
	}
	cluster, err := s.client.Cluster(ctx)
	must(t, err)

	b.click("#confirm")
	var job client.Job
	eventually(t, "the job has begun", func() (bool, any) {
		for job, err = range s.client.Jobs(ctx) {
			break
		}
		return job.Done > 0, err
	})
	slot := uint32(history.SlotOf("reprise.jobs", history.InstanceID(job.ID)))
	leader := cluster.Partitions[slices.IndexFunc(cluster.Partitions, func(p api.Partition) bool {
		return slices.ContainsFunc(p.Slots, func(r api.SlotRange) bool { return r.First <= slot && slot <= r.Last })
	})].Leader
	must(t, s.Node(leader).Kill())
	t.Logf("killed %s after %d of %d runs", leader, job.Done, runs)

	for _, n := range s.Nodes {
		page := watching[n.Name()]
		if n.Name() == leader {
			page.sees("#notice", "Lost the connection", "Open this view on")
			page.leave("document.querySelector('#notice a').click()")
		} else {
			eventually(t, n.Name()+" has answered the form", func() (bool, any) {
				answer, err := http.Post(n.ConsoleURL()+"act", "application/x-www-form-urlencoded", strings.NewReader(form))
				if err != nil {
					return false, err
				}
				defer answer.Body.Close()
				return answer.StatusCode == http.StatusOK, answer.Status
			})
		}
		page.sees("main", "Completed", "900 done, 0 skipped, 0 failed")
		if jobs := page.count("main article"); jobs != 1 {
			t.Errorf("%d jobs", jobs)
		}
	}
	forEachRun(func(id history.InstanceID) error {
		in, err := s.client.Status(ctx, id)
		if err == nil && len(in.Untaken) != 1 {
			err = fmt.Errorf("%s has the events %v", id, in.Untaken)
		}
		return err
	})
}

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

func listInstances(q api.ListParams) (list api.InstanceList, err error) {
	switch q.Filter.Name {
	case "old":
		return list, fmt.Errorf("%w: run \"reprise cluster upgrade\"", cluster.ErrNeedsUpgrade)
	case "shiip", "ship":
		return list, nil
	}
	in := api.RunStatus{ID: "a", Name: "o", Created: time.Unix(1, 0), Status: history.Failed, Failure: &history.Failure{Message: "no stock"}}
	if q.Cursor == "" {
		list.Cursor = "next"
		in.Tags = map[string]string{"shop": "north", "a\tb": ""}
	} else {
		in.ID = "b"
	}
	list.Instances = []api.RunStatus{in}
	return list, nil
}

func countInstances(q api.CountParams) (api.InstanceCounts, error) {
	f := q.Filter
	switch {
	case f.Name == "ship" && q.By == history.GroupByStatus && len(f.Status) == 0:
		return api.InstanceCounts{Groups: map[string]int64{"Completed": 7, "Running": 1}}, nil
	case f.Name == "ship" && q.By == history.GroupByCause:
		return api.InstanceCounts{Groups: map[string]int64{"event:approved": 3, "timer": 1}}, nil
	case f.Name == "boat":
		return api.InstanceCounts{Groups: map[string]int64{"Completed": 2, "Failed": 1}}, nil
	case f.Name == "shiip", f.Name == "ship", f.Parent == "live", f.Parent == "failed":
		return api.InstanceCounts{}, nil
	case q.By == history.GroupByName:
		return api.InstanceCounts{Groups: map[string]int64{"ship": 8}}, nil
	}
	text := fmt.Sprint(q.By, f.Status, f.Name, f.Version, f.IDPrefix, f.Tags, f.Parent, f.WaitsFor, f.Failure)
	if q.By == "" {
		text = ""
	}
	return api.InstanceCounts{Groups: map[string]int64{text: 7}, Incomplete: f.Name == "upgraded"}, nil
}

func TestListCommands(t *testing.T) {
	serve(t)
	play(t, []wanted{
		{args: "count", stdout: "total  7\n"},
		{args: "count -o json", stdout: "{\n  \"total\": 7\n}\n"},
		{
			args:   "count --by cause --status failed,Running --name o --version v --id-prefix p --tag k=v --tag l= --parent x --waits-for event:go",
			stdout: "cause[Failed Running]ovpmap[k:v l:]xevent:go  7\n",
		},
		{args: "count --by failure --failure stock", stdout: "failure[]map[]stock  7\n"},
		{args: "count --by size", code: 2, stderr: "use status, name, cause, failure or tag:KEY"},
		{args: "list --status broken", code: 2, stderr: "use one of running, completed"},
		{args: "list --created-after yesterday", code: 2, stderr: "an age like"},
		{args: "list --failure x --status running", code: 2, stderr: "does not go together with --status running"},
		{args: "count --created-after 2026-12-21", stdout: "total  7\n"},
		{args: "list --tag k", code: 2, stderr: "want key=value"},
		{args: "purge --tag k=a --tag k=b", code: 2, stderr: "has two values"},
		{args: "dismiss --prefix= --yes", code: 2, stderr: "--prefix is empty"},
		{args: "dismiss --kind , --yes", code: 2, stderr: "--kind is empty"},
		{args: "list --where total", code: 2, stderr: "is no condition on a tag"},
		{args: "purge --where total>=x", code: 2, stderr: "needs a number"},
		{args: "purge --name o --where=", code: 2, stderr: "--where"},
		{args: "list --limit 0", code: 2, stderr: "positive"},
		{args: "list --name old", code: 5, stderr: "reprise cluster upgrade"},
		{args: "list o", code: 2, stderr: "use flags such as --name"},
	})
	// It reads short pages until it has enough.
	all := try(t, "", "list")
	if all.code != 0 || all.stderr != "" || !strings.Contains(all.stdout, "a   o     Failed") || !strings.Contains(all.stdout, "b   o") || !strings.Contains(all.stdout, "no stock") {
		t.Errorf("list: %+v", all)
	}
	if tags := try(t, "", "list", "--show-tags"); !strings.Contains(tags.stdout, "b=, shop=north  no stock") || strings.Contains(all.stdout, "north") {
		t.Errorf("with tags: %+v", tags)
	}
	one := try(t, "", "list", "--limit", "1", "-o", "json")
	if !strings.Contains(one.stdout, `"instanceId": "a"`) || !strings.Contains(one.stdout, `"cursor": "next"`) || strings.Contains(one.stdout, `"b"`) {
		t.Errorf("one as JSON: %+v", one)
	}
	if one := try(t, "", "list", "--limit", "1"); !strings.Contains(one.stderr, "--cursor next") {
		t.Errorf("one of more: %+v", one)
	}
	if c := try(t, "", "count", "--name", "upgraded"); c.code != 0 || !strings.Contains(c.stderr, "older release") || c.stdout != "total  7\n" {
		t.Errorf("count after an upgrade: %+v", c)
	}
}

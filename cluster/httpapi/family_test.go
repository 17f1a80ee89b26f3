//go:build long

package httpapi_test

import (
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// startFamilies starts a node, and a parent with each ID. It waits for the child "ID-child".
func startFamilies(t *testing.T, ids ...string) apiClient {
	r, guardian := registry(new(sync.Map)), reprise.NewOrchestrator[history.InstanceID, string]("guardian")
	reprise.Bind(r, guardian, func(o *reprise.Orchestration, child history.InstanceID) (string, error) {
		return gate.Call(o, new(""), reprise.ChildID(child))
	})
	a := start(t, config(t, "n"), r)
	for _, id := range ids {
		a.want("POST /orchestrators/guardian/"+id+` "`+id+`-child"`, 202, "…")
		a.poll("GET /instances/"+id+"-child", 202, `…"Running"…`)
	}
	return a
}

func TestTerminateCoversChildren(t *testing.T) {
	a := startFamilies(t, "a", "b")
	a.want("POST /instances/a/terminate?recursive=perhaps", 400, "…true or false…")
	a.want("POST /instances/a/terminate", 202, "")
	a.want("GET /instances/a-child", 200, `…"Terminated"…`)

	a.want("POST /instances/b/terminate?recursive=false", 202, "")
	a.want("GET /instances/b-child", 202, `…"Running"…`)
	a.want("POST /instances/b/terminate", 410, `…"ended"}`) // as after a request that has failed halfway
	a.want("GET /instances/b-child", 200, `…"Terminated"…`)
}

func TestSuspendCoversChildren(t *testing.T) {
	a := startFamilies(t, "a", "b")
	a.want("POST /instances/a/suspend?recursive=perhaps", 400, "…true or false…")
	a.want("POST /instances/a/suspend", 202, "")
	a.poll("GET /instances/a-child", 202, `…"Suspended"…`)
	a.want("POST /instances/a-child/resume", 409, `…resume \"a\" instead…`)
	a.want("POST /instances/a/resume", 202, "")
	a.poll("GET /instances/a-child", 202, `…"Running"…`)

	a.want("POST /instances/b/suspend?recursive=false", 202, "")
	a.want(`POST /instances/b-child/raiseEvent/open "out"`, 202, "")
	a.poll("GET /instances/b-child", 200, `…"Completed"…`)
}

//go:build long

package httpapi_test

import (
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeaddr"
)

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	join := []string{must(freeaddr.Loopback()), must(freeaddr.Loopback()), must(freeaddr.Loopback())}
	nodes, failed := map[string]apiClient{}, new(sync.Map)
	for i, name := range []string{"n1", "n2", "n3"} {
		cfg, r := config(t, name), registry(failed)
		cfg.GossipAddr, cfg.Join, cfg.BootstrapExpect = join[i], join, len(join)
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("only-"+name), func(*reprise.Orchestration, int) (int, error) { return 1, nil })
		nodes[name] = start(t, cfg, r)
	}
	for _, a := range nodes {
		if err := a.node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.poll("POST /orchestrators/nobody", 400, "…") // until it knows the code of all nodes
	}
	for name, test := range map[string]func(apiClient){
		"links": testLinks, "steer": testSteer, "failure": testFailure, "history": testHistory, "lists": testListsAndPurges,
		"entities": testEntities, "payloads": testPayloads, "mistakes": testMistakes, "strangers": testStrangers, "withdrawal": testWithdrawal,
		"case": testCaseOfNames, "proxies": testProxies, "charsets": testCharsets, "unnamed": testUnnamedSignal, "traces": testTraceHeaders,
		"tags": testTagsAtOtherLeaders,
	} {
		t.Run(name, func(t *testing.T) { test(apiClient{t: t, node: nodes["n2"].node}) })
	}
	testFailover(t, nodes)
}

func testFailover(t *testing.T, nodes map[string]apiClient) {
	var victim string // it leads the instance
	slot := history.SlotOf(history.DefaultTaskHub, "survivor")
	for victim == "" {
		for _, p := range must(nodes["n1"].node.Admin().Describe(t.Context())).Partitions {
			if slices.ContainsFunc(p.Slots, func(r client.SlotRange) bool { return r.First <= uint32(slot) && uint32(slot) <= r.Last }) {
				victim = p.Leader
			}
		}
	}
	doomed := nodes[victim]
	delete(nodes, victim)
	others := slices.Collect(maps.Values(nodes))
	a, b := others[0], others[1]

	var waits sync.WaitGroup
	waits.Go(func() { a.want("POST /orchestrators/gate/survivor?timeout=120", 200, `"after"`) })
	b.poll("GET /instances/survivor", 202, `…"Running"…`)
	doomed.kill()
	b.want(`POST /instances/survivor/raiseEvent/open "after"`, 202, "")
	waits.Wait()

	// The code of the dead node is remembered.
	a.want("POST /orchestrators/only-"+victim, 202, "…")
	a.want("POST /orchestrators/nobody", 400, `…"unbound"}`)

	// A node that stops tells those who wait what they have started.
	waits.Go(func() { a.want("POST /orchestrators/gate/late?timeout=600", 202, `{"id":"late",…`) })
	b.poll("GET /instances/late", 202, `…"Running"…`)
	if err := a.node.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	waits.Wait()
	a.handler = a.node.HTTPAPI()
	a.want("GET /instances", 503, `…"stopping"}`)
}

//go:build long

package worker_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

func TestErrorsCallAWorkerAWorker(t *testing.T) {
	codec, err := encryption.FromText("encrypt " + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
	if err != nil {
		t.Fatal(err)
	}
	steps, activities := reprise.NewRegistry(reprise.WithCodec(codec)), greetings()
	secret, local := reprise.NewOrchestrator[string, string]("secret"), reprise.NewOrchestrator[string, string]("local")
	reprise.Bind(steps, secret, func(o *reprise.Orchestration, s string) (string, error) { return hello.Call(o, s) })
	reprise.Bind(steps, local, func(o *reprise.Orchestration, s string) (string, error) { return hello.Call(o, s, reprise.Local()) })
	address := startNode(t, cluster.Config{}).APIAddr()
	c, ofSteps := dial(t, address), dial(t, address)
	first := start(t, ofSteps, steps, worker.WithName("w1"))
	start(t, c, activities, worker.WithName("w2"))

	for _, tt := range []struct {
		code reprise.Orchestrator[string, string]
		want string
	}{
		{secret, "on worker w2, the payload key is missing"},
		{local, "for which worker w1 has no code"},
	} {
		id := history.InstanceID(tt.code.Name())
		if _, err := client.Run(t.Context(), c.UsingCodec(codec), tt.code, "ada", client.WithID(id)); err != nil {
			t.Fatal(err)
		}
		until(t, "the status says: "+tt.want, func() bool {
			in, err := c.Status(t.Context(), id)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Contains(fmt.Sprint(in.Waiting), tt.want)
		})
	}

	if err := ofSteps.Close(); err != nil {
		t.Fatal(err)
	}
	<-first.ended
	until(t, "a query says that it needs a worker", func() bool {
		_, err := client.Query(t.Context(), c, "secret", reprise.NewQuery[string, string]("stage"), "")
		return errors.Is(err, client.ErrUnbound) && strings.Contains(err.Error(), "needs a running node or worker")
	})
}

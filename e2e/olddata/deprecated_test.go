//go:build long

//lint:file-ignore SA1019 these tests are about deprecated names

package olddata

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/reprisetest"
)

// TestReusePolicies starts an order again with each policy, while it runs and after it has completed.
func TestReusePolicies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, new(Shop).Registry()).Client()
		again := func(id history.InstanceID, kind Kind, policy client.Reuse) string {
			_, err := client.Run(t.Context(), c, Order, Input{Kind: kind}, client.WithID(id))
			check(t, err)
			wait := c.WaitStart
			if kind == Plain {
				wait = c.Wait
			}
			first, err := wait(t.Context(), id)
			check(t, err)
			_, refusal := client.Run(t.Context(), c, Order, Input{Kind: kind}, client.WithID(id), client.WithReuse(policy))
			second, err := c.Status(t.Context(), id)
			check(t, err)
			switch {
			case second.Execution != first.Execution:
				check(t, refusal)
				return "replaced"
			case errors.Is(refusal, client.ErrExists):
				return "refused"
			case errors.Is(refusal, client.ErrInvalid):
				return "invalid"
			}
			check(t, refusal)
			return "kept"
		}
		for name, test := range map[history.InstanceID]struct {
			policy             client.Reuse
			running, completed string
		}{
			"refuse-any":         {client.RefuseAny(), "refused", "refused"},
			"replace-any":        {client.ReplaceAny(), "replaced", "replaced"},
			"replace-none":       {client.ReplaceIn(), "refused", "refused"},
			"replace-completed":  {client.ReplaceIn(history.Completed), "refused", "replaced"},
			"replace-running":    {client.ReplaceIn(history.Running, history.Terminated), "replaced", "refused"},
			"without-terminated": {client.ReplaceIn(history.Running), "invalid", "invalid"},
			"keep-any":           {client.KeepIn(), "kept", "kept"},
			"keep-running":       {client.KeepIn(history.Running), "kept", "refused"},
		} {
			running, completed := again(name+"-running", Event, test.policy), again(name+"-completed", Plain, test.policy)
			if running != test.running || completed != test.completed {
				t.Errorf("%s: running: %s, completed: %s; want %s and %s", name, running, completed, test.running, test.completed)
			}
		}
	})
}

func TestCrowdedEntityGetsNoSignal(t *testing.T) {
	r := reprise.NewRegistry()
	reprise.Bind(r, Add, func(e *reprise.EntityContext, _ *int, n int) (int, error) {
		return n, Add.Signal(e, Account.Key("next"), n)
	})
	code, _ := r.Entity(Account.Name())
	run := code.Begin(reprise.EntityInfo{Entity: Account.Key("a").ID(), Crowded: []history.InstanceID{Account.Key("next").ID()}}, nil)
	run.Do(Add.Name(), history.Trace{}, history.Payload("1"))
	if f := run.Batch().Results[0].Failure; f == nil || !strings.Contains(f.Message, "is full") {
		t.Errorf("the signal failed with %v; want a full inbox", f)
	}
}

func TestClientTLSFitsBothSides(t *testing.T) {
	files := certtest.New(t).Node("n1")
	both, err := cluster.Config{TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA}.ClientTLS()
	check(t, err)
	both.ServerName = "127.0.0.1"
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	server, served := tls.Server(far, both), make(chan error, 1)
	go func() { served <- server.HandshakeContext(t.Context()) }()
	check(t, tls.Client(near, both).HandshakeContext(t.Context()))
	check(t, <-served)
	if len(server.ConnectionState().VerifiedChains) == 0 {
		t.Error("the server has not verified the client")
	}
}

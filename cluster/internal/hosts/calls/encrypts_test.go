package calls

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestWhichTaskHubsEncrypt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		encrypts := history.Inputs{Encrypts: true}
		var (
			plain   = Host{Hub: "shop", Code: "1", Orchestrators: []string{"order"}}
			sealed  = Host{Hub: "shop", Code: "2", Orchestrators: []string{"order"}, Inputs: encrypts}
			ledger  = Host{Hub: "shop", Code: "3", Entities: []string{"account"}}
			server  = Host{Node: "n2", Code: "4", Activities: []string{"reprise.http"}}
			service = Host{Node: "n2", Code: "5", Activities: []string{"mail"}, Inputs: encrypts}
			hosts   []Host
			file    []byte
		)
		open := func() *Router {
			return New(Config{
				Hosts: func() []Host { return hosts }, Load: func() ([]byte, error) { return file, nil },
				Wake: func() {}, Log: slog.New(slog.DiscardHandler), Ctx: t.Context(), Self: "n1",
			})
		}
		r := open()
		for _, step := range []struct {
			when         string
			hosts        []Host
			shop, others bool
		}{
			{"without code", []Host{server}, false, false},
			{"during the rollout of a key", []Host{server, plain, sealed}, false, false},
			{"after it", []Host{server, sealed}, true, false},
			{"without workers", []Host{server}, true, false},
			{"after a rollback", []Host{server, plain}, false, false},
			{"without workers again", []Host{server}, false, false},
			{"with a node that encrypts", []Host{service, sealed}, true, true},
			{"with another service", []Host{service, sealed, ledger}, false, true},
			{"while that is away", []Host{service, sealed}, false, true},
		} {
			hosts = step.hosts
			for _, phase := range []string{"at once", "an hour later", "after a restart"} {
				switch phase {
				case "an hour later":
					time.Sleep(time.Hour) // of simulated time, in which the router's waits pass
				case "after a restart":
					var err error
					if file, err = r.encode(); err != nil {
						t.Fatal(err)
					}
					r = open()
				}
				if r.Changed(); r.Encrypts("shop") != step.shop || r.Encrypts("other") != step.others {
					t.Errorf("%s, %s: %v and %v", step.when, phase, r.Encrypts("shop"), r.Encrypts("other"))
				}
			}
		}
	})
}

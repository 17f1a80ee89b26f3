//go:build long

package nodetest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/goworker"
)

var (
	byPolicy  = []reprise.ActivityOption{reprise.RetryForever(time.Second)}
	locally   = []reprise.ActivityOption{reprise.RetryForever(time.Second), reprise.Local()}
	byHandler = []reprise.ActivityOption{reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Second, true })}
)

// retrying starts a release whose sales call a step until that succeeds.
func (s *shop) retrying(name string, how []reprise.ActivityOption, step func() error) {
	r := reprise.NewRegistry()
	reprise.Bind(r, sale, func(o *reprise.Orchestration, mode string) (string, error) {
		out, err := saleStep.Call(o, 0, how...)
		if err == nil && mode == "sleep" {
			err = o.Sleep(24 * time.Hour)
		}
		return out, err
	})
	reprise.Bind(r, saleStep, func(context.Context, int) (string, error) { return name, step() })
	s.goWorker(name, "n1", r, func(c *goworker.Config) { c.Program = name })
	settleWork()
}

func TestAStepThatKeepsFailingStopsTheCanary(t *testing.T) {
	for name, how := range map[string][]reprise.ActivityOption{"policy": byPolicy, "local": locally, "handler": byHandler} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				var broken atomic.Bool
				s.canary("v2", 30, true)
				s.retrying("v1", how, func() error { return nil })
				s.retrying("v2", how, func() error {
					if broken.Load() {
						panic("broken")
					}
					return reprise.RetryAfter(errors.New("busy"), time.Second)
				})
				s.sales("sale", "", 60)
				s.wantStopped(false)
				if _, uses := s.releases(); uses["v2"].Failed != 0 {
					t.Errorf("waits count as failures: %+v", uses)
				}
				broken.Store(true)
				for i := 0; i < 60; i++ { // the back-offs differ
					if c, _ := s.releases(); c.Percent > 0 {
						time.Sleep(5 * time.Second) // simulated; more attempts fail
					}
				}
				s.wantStopped(true)
				if _, uses := s.releases(); uses["v2"].Failed < 10 || uses["v1"].Failed != 0 {
					t.Errorf("the releases are %+v", uses)
				}
			})
		})
	}
}

func TestRetriesInCodeAreNoProgressOfACanary(t *testing.T) {
	for name, how := range map[string][]reprise.ActivityOption{"local": locally, "handler": byHandler} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop) {
				s.canary("v2", 30, true)
				s.retrying("v1", how, func() error { return nil })
				s.retrying("v2", how, func() error { return errors.New("broken") })
				s.sales("sale", "sleep", 60)
				pass(10 * time.Second)
				s.wantStopped(true)
			})
		})
	}
}

// After the outage, the canary is still in a long back-off while the old release has recovered.
func TestRetriesDuringAnOutageStopNoCanary(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		var over atomic.Bool
		step := func() error {
			if over.Load() {
				return nil
			}
			return errors.New("the bank is down")
		}
		s.canary("v2", 30, true)
		s.retrying("v1", byHandler, step)
		s.retrying("v2", []reprise.ActivityOption{reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) {
			return time.Second + time.Duration(c.Attempt/3)*time.Hour, true
		})}, step)
		s.sales("sale", "", 60)
		s.wantStopped(false)
		over.Store(true)
		s.wantStopped(false)
		if _, uses := s.releases(); uses["v1"].Failed != 0 || uses["v2"].Failed != uses["v2"].Recent {
			t.Errorf("only the old release should have recovered: %+v", uses)
		}
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	scanAll   = reprise.NewOrchestrator[reprise.None, reprise.BatchReport]("scan-all")
	listScans = reprise.NewActivity[int, reprise.Page[int, int]]("list-scans")
	scanOne   = reprise.NewActivity[int, reprise.None]("scan")
	scanChild = reprise.NewOrchestrator[int, reprise.None]("scan-child")
)

func scanWith(opts ...reprise.ActivityOption) reprise.ItemStep[int] {
	return reprise.NewActivity[int, reprise.None](scanOne.Name(), opts...)
}

// scanning is a batch over the numbers below count, and the ledger of its effects.
type scanning struct {
	count, limit int
	each         reprise.ItemStep[int]    // nil: scanOne
	bound        []reprise.ActivityOption // of scanOne
	opts         []reprise.BatchOption
	codec        reprise.Codec
	takes        func(item int) time.Duration // nil: 100 ms
	list         func(from int) (reprise.Page[int, int], error)

	*site
	t *testing.T
	c *client.Client

	mu            sync.Mutex // guards the fields below
	broken        map[int]bool
	trouble       bool             // their error has no code
	keys          map[int][]string // of all calls
	done          map[int]int      // counts the successes
	running, most int
}

func (s *scanning) start(t *testing.T, start starter, opts ...reprisetest.Option) *scanning {
	s.t, s.keys, s.done = t, map[int][]string{}, map[int]int{}
	var options []reprise.RegistryOption
	if s.codec != nil {
		options = append(options, reprise.WithCodec(s.codec))
	}
	if s.each == nil {
		s.each = scanOne
	}
	r := reprise.NewRegistry(options...)
	reprise.Bind(r, scanAll, func(o *reprise.Orchestration, _ reprise.None) (reprise.BatchReport, error) {
		return reprise.Batch(o, listScans, s.each, reprise.Limit(s.limit), s.opts...)
	})
	reprise.Bind(r, scanChild, func(o *reprise.Orchestration, item int) (reprise.None, error) { return scanOne.Call(o, item) })
	reprise.Bind(r, listScans, func(_ context.Context, from int) (reprise.Page[int, int], error) {
		if s.list != nil {
			return s.list(from)
		}
		return s.page(from), nil
	})
	reprise.Bind(r, reprise.NewActivity[int, reprise.None](scanOne.Name(), s.bound...), s.scan)
	s.site = start(t, r, opts...)
	s.c = s.Client()
	_, err := client.Run(t.Context(), s.c, scanAll, reprise.None{}, client.WithID("all"))
	mustSucceed(t, err)
	return s
}

func (s *scanning) page(from int) (p reprise.Page[int, int]) {
	for i := from; i < min(from+100, s.count); i++ {
		p.Items = append(p.Items, i)
	}
	if from+100 < s.count {
		p.Next = from + 100
	}
	return p
}

func (s *scanning) scan(ctx context.Context, item int) (_ reprise.None, err error) {
	s.mu.Lock()
	s.running++
	s.most, s.keys[item] = max(s.most, s.running), append(s.keys[item], reprise.Attempt(ctx).Key)
	s.mu.Unlock()
	takes := 100 * time.Millisecond
	if s.takes != nil {
		takes = s.takes(item)
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running--; err == nil && s.broken[item] && s.trouble {
		err = fmt.Errorf("page %d cannot be read", item)
	} else if err == nil && s.broken[item] {
		err = reprise.NewError("torn", fmt.Sprintf("page %d is torn", item))
	} else if err == nil {
		s.done[item]++
	}
	return reprise.None{}, err
}

func (s *scanning) mend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = nil
}

func (s *scanning) doneSoFar() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.done)
}

func (s *scanning) result() (reprise.BatchReport, error) {
	return client.Attach(s.c, scanAll, "all").Result(s.t.Context())
}

func (s *scanning) wantReport(done, failed int) {
	s.t.Helper()
	if got, err := s.result(); err != nil || got != (reprise.BatchReport{Done: int64(done), Failed: int64(failed)}) {
		s.t.Fatalf("the batch has ended with %+v, %v; want %d done and %d failed", got, err, done, failed)
	}
}

// wantEachOnce checks that each item is done under one key of its own. Only after a crash or a cancellation may it have
// succeeded again.
func (s *scanning) wantEachOnce(undisturbed bool) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	owners := map[string]int{}
	for item := range s.count {
		keys := slices.Compact(slices.Clone(s.keys[item]))
		if len(keys) != 1 || s.done[item] == 0 || undisturbed && s.done[item] > 1 {
			s.t.Fatalf("item %d has succeeded %d times, with the keys %q", item, s.done[item], keys)
		}
		owners[keys[0]] = item
	}
	if len(owners) != s.count || undisturbed && s.most > s.limit {
		s.t.Errorf("%d items had %d keys, and %d ran at a time with the limit %d", s.count, len(owners), s.most, s.limit)
	}
}

func (s *scanning) runs(f client.Filter) (all []client.Instance) {
	s.t.Helper()
	for in, err := range s.c.List(s.t.Context(), f, client.WithPayloads()) {
		mustSucceed(s.t, err)
		all = append(all, in)
	}
	return all
}

func (s *scanning) batch() (in client.Instance, p batches.Progress) {
	s.t.Helper()
	all := s.runs(client.Filter{Name: builtin.AllBatches})
	if len(all) != 1 {
		s.t.Fatalf("there are %d batches", len(all))
	}
	mustSucceed(s.t, json.Unmarshal(all[0].CustomStatus, &p))
	return all[0], p
}

func setOf(items ...int) map[int]bool {
	return maps.Collect(func(yield func(int, bool) bool) {
		for _, item := range items {
			yield(item, true)
		}
	})
}

func TestBatchRunsEachItemOnceWithinItsLimit(t *testing.T) {
	for _, size := range []struct{ count, limit int }{{0, 5}, {1, 5}, {30, 1}, {250, 7}, {1000, 200}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := (&scanning{count: size.count, limit: size.limit}).start(t, start)
				s.wantReport(size.count, 0)
				s.wantEachOnce(true)
				if _, p := s.batch(); p.Done != int64(size.count) || !p.AllListed || s.most < min(size.count, size.limit/2) {
					t.Errorf("the progress is %+v, and %d items ran at a time", p, s.most)
				}
			})
		})
	}
}

func TestBatchOfChildren(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := (&scanning{count: 150, limit: 30, each: scanChild, broken: setOf(3, 140), opts: []reprise.BatchOption{reprise.Tolerate(1)}}).start(t, start)
		if _, err := s.result(); err == nil || !strings.Contains(err.Error(), "is torn") {
			t.Fatalf("the batch has ended with %v", err)
		}
		s.mend()
		mustSucceed(t, s.c.Rewind(t.Context(), "all", "mended"))
		s.wantReport(150, 0)
		s.wantEachOnce(true)
		if children := s.runs(client.Filter{Name: scanChild.Name()}); len(children) != 150 {
			t.Errorf("150 items have %d children", len(children))
		}
	})
}

// The other items end while the slow ones run.
func TestSlowItemsStallNoOthers(t *testing.T) {
	for _, size := range []struct{ count, limit int }{{300, 4}, {1500, 100}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				slow := setOf(0, 57, 58)
				s := (&scanning{count: size.count, limit: size.limit, each: scanWith(reprise.Timeout(time.Hour)), takes: func(item int) time.Duration {
					if slow[item] {
						return 30 * time.Minute
					}
					return 100 * time.Millisecond
				}}).start(t, start)
				time.Sleep(5 * time.Minute)
				if _, p := s.batch(); s.doneSoFar() != size.count-len(slow) || p.Done != int64(size.count-len(slow)) {
					t.Errorf("%d items are done, and the progress is %+v", s.doneSoFar(), p)
				}
				s.wantReport(size.count, 0)
				s.wantEachOnce(true)
			})
		})
	}
}

// Long pages make the history long soon. The slow item and the failed one outlive several executions.
func TestBatchContinuesAsNewWhileItemsRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		type heavy struct {
			Number  int
			Padding string
		}
		list := reprise.NewActivity[int, reprise.Page[heavy, int]]("list")
		each := reprise.NewActivity[heavy, reprise.None]("each", reprise.Timeout(time.Hour))
		s := &scanning{t: t, count: 400, limit: 10, broken: setOf(2), keys: map[int][]string{}, done: map[int]int{}, takes: func(item int) time.Duration {
			if item == 1 {
				return 30 * time.Minute
			}
			return time.Second
		}}
		r := reprise.NewRegistry()
		reprise.Bind(r, scanAll, func(o *reprise.Orchestration, _ reprise.None) (reprise.BatchReport, error) {
			return reprise.Batch(o, list, each, 10, reprise.Tolerate(1))
		})
		reprise.Bind(r, list, func(_ context.Context, from int) (p reprise.Page[heavy, int], _ error) {
			for i := range 10 {
				p.Items = append(p.Items, heavy{from + i, strings.Repeat("x", 40_000)})
			}
			p.Next = (from + 10) % s.count
			return p, nil
		})
		reprise.Bind(r, each, func(ctx context.Context, h heavy) (reprise.None, error) { return s.scan(ctx, h.Number) })
		s.c = start(t, r).Client()
		_, err := client.Run(t.Context(), s.c, scanAll, reprise.None{}, client.WithID("all"))
		mustSucceed(t, err)
		time.Sleep(2 * time.Second)
		first, _ := s.batch()
		s.wantReport(399, 1)
		last, _ := s.batch()
		if first.Execution == last.Execution {
			t.Error("the batch has not continued as new")
		}
		s.mend()
		alone := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: last.Name}}}
		mustSucceed(t, s.c.RewindWith(t.Context(), last.ID, client.RewindOptions{Guard: alone}))
		if in, err := s.c.Wait(t.Context(), last.ID); err != nil || in.Status != history.Completed {
			t.Fatalf("the batch is %v, %v", in.Status, err)
		}
		s.wantEachOnce(true)
	})
}

func TestBatchStopsAtTooManyFailuresAndGoesOnAfterARewind(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := (&scanning{count: 2000, limit: 20, broken: setOf(5, 30, 31, 1990), opts: []reprise.BatchOption{reprise.Tolerate(2)}}).start(t, start)
		_, err := s.result()
		failed, ok := errors.AsType[*reprise.BatchError](err)
		if !ok || !failed.Stopped || failed.Failed != 3 || failed.Done != int64(s.doneSoFar()) || failed.Done > 1000 || !strings.Contains(failed.Cause, "is torn") {
			t.Fatalf("the batch has ended with %v, after %d items", err, s.doneSoFar())
		}

		// Items beyond repair do not keep it from the rest of its list.
		mustSucceed(t, s.c.Rewind(t.Context(), "all", "too early"))
		_, err = s.result()
		if failed, ok = errors.AsType[*reprise.BatchError](err); !ok || failed.Stopped || failed.BatchReport != (reprise.BatchReport{Done: 1996, Failed: 4}) {
			t.Fatalf("the batch has ended with %v", err)
		}

		s.mend()
		mustSucceed(t, s.c.Rewind(t.Context(), "all", "mended"))
		s.wantReport(2000, 0)
		s.wantEachOnce(true)
	})
}

func TestRunningBatchRetriesOnRequest(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := (&scanning{count: 1000, limit: 2, broken: setOf(1, 4), opts: []reprise.BatchOption{reprise.Tolerate(2)}}).start(t, start)
		time.Sleep(20 * time.Second)
		in, p := s.batch()
		if p.Failed != 2 || p.Done == 0 || p.AllListed {
			t.Fatalf("the progress is %+v", p)
		}
		s.mend()
		mustSucceed(t, s.c.RaiseEvent(t.Context(), in.ID, batches.RetryEvent, nil))
		s.wantReport(1000, 0)
		s.wantEachOnce(true)
	})
}

func TestBatchThroughKills(t *testing.T) {
	for name, each := range map[string]reprise.ItemStep[int]{"activities": scanOne, "children": scanChild} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := (&scanning{count: 400, limit: 16, each: each, takes: func(int) time.Duration { return time.Second }}).start(t, start, reprisetest.Nodes(3))
				for _, node := range []string{"n2", "n3"} {
					time.Sleep(2500 * time.Millisecond)
					s.Kill(node)
					time.Sleep(3 * time.Second)
					s.Restart(node)
				}
				s.killCode()
				s.wantReport(400, 0)
				s.wantEachOnce(false)
			})
		})
	}
}

func TestBatchIsOneThingForOperators(t *testing.T) {
	open := client.Filter{Status: []history.Status{history.Pending, history.Running, history.Suspended}}
	stops := map[string]func(s *scanning) error{
		"cancel":    func(s *scanning) error { return client.Cancel(s.t.Context(), s.c, "all") },
		"terminate": func(s *scanning) error { return s.c.Terminate(s.t.Context(), "all", nil) },
		"suspend":   func(s *scanning) error { return s.c.Suspend(s.t.Context(), "all", "") },
	}
	for name, stop := range stops {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := &scanning{count: 600, limit: 16, broken: setOf(1, 20, 41), opts: []reprise.BatchOption{reprise.Tolerate(3)}}
				s.takes = func(int) time.Duration { return time.Second }
				s.start(t, start)
				time.Sleep(7500 * time.Millisecond)
				mustSucceed(t, stop(s))
				time.Sleep(3 * time.Second)
				before := s.doneSoFar()
				time.Sleep(time.Minute)
				if left := s.runs(open); s.doneSoFar() != before || before == 0 || before > 300 || name != "suspend" && len(left) > 0 {
					t.Fatalf("%d items were done, and then %d; %d runs are open", before, s.doneSoFar(), len(left))
				}
				if name == "suspend" {
					mustSucceed(t, s.c.Resume(t.Context(), "all", ""))
				} else {
					mustSucceed(t, s.c.RewindWith(t.Context(), "all", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
				}
				s.wantReport(597, 3)
				s.mend()
				retry, err := s.c.RetryBatch(t.Context(), "all", "")
				mustSucceed(t, err)
				_, err = s.c.WaitForBatchRetry(t.Context(), retry)
				mustSucceed(t, err)
				s.wantEachOnce(false)
				if again := slices.DeleteFunc(slices.Collect(maps.Values(s.done)), func(n int) bool { return n == 1 }); len(again) > s.limit {
					t.Errorf("%d items have succeeded twice", len(again))
				}

				_, err = s.c.Purge(t.Context(), "all", client.WithChildren())
				mustSucceed(t, err)
				eventually(t, "all runs are purged", func() bool { return len(s.runs(client.Filter{})) == 0 })
			})
		})
	}
}

func TestBatchRepeatsAnUnclearItemOnlyWithConsent(t *testing.T) {
	once, timeout := reprise.AtMostOnce(), reprise.Timeout(time.Minute)
	t.Run("called", func(t *testing.T) { testConsentForAnItem(t, scanWith(once, timeout)) })
	t.Run("bound", func(t *testing.T) { testConsentForAnItem(t, scanWith(timeout), once) })
}

func testConsentForAnItem(t *testing.T, each reprise.ItemStep[int], bound ...reprise.ActivityOption) {
	bothWays(t, func(t *testing.T, start starter) {
		var mended sync.Mutex
		s := (&scanning{count: 3, limit: 3, each: each, bound: bound, takes: func(item int) time.Duration {
			if item == 1 && mended.TryLock() {
				return time.Hour
			}
			return time.Second
		}}).start(t, start)
		toCheck := func() int { return len(s.runs(client.Filter{WaitsFor: "check"})) }
		_, first := s.result()
		mustSucceed(t, s.c.Rewind(t.Context(), "all", "without consent"))
		if _, second := s.result(); first == nil || second == nil || s.doneSoFar() != 2 || toCheck() != 1 {
			t.Fatalf("%d items are done, and %d runs to check, after %v and %v", s.doneSoFar(), toCheck(), first, second)
		}
		mustSucceed(t, s.c.RewindWith(t.Context(), "all", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
		s.wantReport(3, 0)
		s.wantEachOnce(true)
		if toCheck() != 0 {
			t.Error("the item is done, and still to check")
		}
	})
}

func TestBatchWhoseListingFails(t *testing.T) {
	faults := map[string]func() (reprise.Page[int, int], error){
		"the index is gone": func() (reprise.Page[int, int], error) {
			return reprise.Page[int, int]{}, reprise.NewError("gone", "the index is gone")
		},
		"the items would repeat": func() (reprise.Page[int, int], error) {
			return reprise.Page[int, int]{Items: []int{200}, Next: 200}, nil
		},
	}
	for want, fault := range faults {
		t.Run(want, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var once sync.Mutex
				s := &scanning{count: 350, limit: 40, opts: []reprise.BatchOption{reprise.Tolerate(1000)}}
				s.list = func(from int) (reprise.Page[int, int], error) {
					if from == 200 && once.TryLock() {
						return fault()
					}
					return s.page(from), nil
				}
				if _, err := s.start(t, start).result(); err == nil || !strings.Contains(err.Error(), want) {
					t.Fatalf("the batch has ended with %v", err)
				}
				mustSucceed(t, s.c.Rewind(t.Context(), "all", "mended"))
				s.wantReport(350, 0)
				s.wantEachOnce(true)
			})
		})
	}
}

func TestBatchFromACursorWithEncryption(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		codec, err := encryption.FromText("encrypt " + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
		mustSucceed(t, err)
		s := (&scanning{count: 250, limit: 9, codec: codec, broken: setOf(120), opts: []reprise.BatchOption{reprise.From(100), reprise.Tolerate(1)}}).start(t, start)
		s.wantReport(149, 1)
		if _, p := s.batch(); p.Done != 149 || p.Failed != 1 || p.Listed != 150 {
			t.Errorf("the progress is %+v", p)
		}
	})
}

func TestBatchBesideCodeWithAnotherCodec(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := (&scanning{count: 30, limit: 9}).start(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
			other := reprise.NewRegistry(reprise.WithCodec(textCodec{}))
			reprise.Bind(other, reprise.NewOrchestrator[int, int]("other"), func(_ *reprise.Orchestration, n int) (int, error) { return n, nil })
			return start(t, r.With(other), opts...)
		})
		s.wantReport(30, 0)
	})
}

type textCodec struct{}

func (textCodec) Encode(v any) ([]byte, error) { return fmt.Appendf(nil, "%v", v), nil }
func (textCodec) Decode([]byte, any) error     { return nil }

func TestBatchRefusesWhatCannotWork(t *testing.T) {
	handler := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 0, false })
	for want, s := range map[string]func() *scanning{
		"the limit is 0":              func() *scanning { return &scanning{} },
		"tolerate -1":                 func() *scanning { return &scanning{limit: 1, opts: []reprise.BatchOption{reprise.Tolerate(-1)}} },
		"From has the type string":    func() *scanning { return &scanning{limit: 1, opts: []reprise.BatchOption{reprise.From("a")}} },
		"it has the option RetryWith": func() *scanning { return &scanning{limit: 1, each: scanWith(handler)} },
		"does not store JSON":         func() *scanning { return &scanning{limit: 1, codec: textCodec{}} },
	} {
		t.Run(want, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				if _, err := s().start(t, start).result(); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("the batch has ended with %v", err)
				}
			})
		})
	}
}

//go:build long

package reprisetest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

type wage struct {
	Name     string
	Cents    int        `json:",omitempty"`
	Currency string     `json:",omitempty"`
	Text     string     `json:",omitempty"`
	Due      time.Time  `json:",omitzero"`
	Secret   saltedText `json:",omitempty"`
}

// saltedText encodes itself differently each time, as a field that encrypts itself does.
type saltedText string

func (s saltedText) MarshalJSON() ([]byte, error) { return json.Marshal(rand.Text()[:8] + string(s)) }

func (s *saltedText) UnmarshalJSON(data []byte) error {
	var text string
	err := json.Unmarshal(data, &text)
	*s = saltedText(text[min(8, len(text)):])
	return err
}

var (
	wagesRun     = reprise.NewOrchestrator[reprise.None, reprise.None]("wages")
	wagePay      = reprise.NewActivity[wage, reprise.None]("pay")
	wageChild    = reprise.NewOrchestrator[wage, reprise.None]("wage")
	wageBank     = reprise.NewEntity[int]("bank")
	wageTransfer = reprise.NewOperation[wage, reprise.None](wageBank, "transfer")
	wageInbox    = reprise.NewOrchestrator[reprise.None, reprise.None]("inbox")
	wageDue      = reprise.NewEvent[wage]("due")
)

type payWage func(*reprise.Orchestration, wage) error

func errorOfStep[T any](_ T, err error) error { return err }

// waysToPay has each kind of step that has an input.
var waysToPay = map[string]payWage{
	"activity": func(o *reprise.Orchestration, w wage) error { return errorOfStep(wagePay.Call(o, w)) },
	"local":    func(o *reprise.Orchestration, w wage) error { return errorOfStep(wagePay.Call(o, w, reprise.Local())) },
	"child":    func(o *reprise.Orchestration, w wage) error { return errorOfStep(wageChild.Call(o, w)) },
	"detached": func(o *reprise.Orchestration, w wage) error { return errorOfStep(wageChild.StartDetached(o, w)) },
	"call": func(o *reprise.Orchestration, w wage) error {
		return errorOfStep(wageTransfer.Call(o, wageBank.Key("b"), w))
	},
	"signal": func(o *reprise.Orchestration, w wage) error { return wageTransfer.Signal(o, wageBank.Key("b"), w) },
	"event":  func(o *reprise.Orchestration, w wage) error { return wageDue.Send(o, "inbox", w) },
}

// wageOffice pays one wage each minute. What it pays depends on its release.
type wageOffice struct {
	*reprise.Registry
	*site
	release atomic.Int32

	mu   sync.Mutex
	paid []string
}

func newWageOffice(codec reprise.Codec, run func(o *reprise.Orchestration, release int) error) *wageOffice {
	s := &wageOffice{Registry: reprise.NewRegistry(reprise.WithCodec(codec))}
	s.release.Store(1)
	reprise.Bind(s.Registry, wagesRun, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
		return run(o, int(s.release.Load()))
	}))
	note := func(w wage) (reprise.None, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.paid = append(s.paid, w.Name)
		return reprise.None{}, nil
	}
	reprise.Bind(s.Registry, wagePay, func(_ context.Context, w wage) (reprise.None, error) { return note(w) })
	reprise.Bind(s.Registry, wageTransfer, func(_ *reprise.EntityContext, _ *int, w wage) (reprise.None, error) { return note(w) })
	reprise.Bind(s.Registry, wageChild, func(o *reprise.Orchestration, w wage) (reprise.None, error) { return wagePay.Call(o, w) })
	reprise.Bind(s.Registry, wageInbox, reprise.NoOutput(func(o *reprise.Orchestration, _ reprise.None) error {
		for {
			w, err := wageDue.Await(o)
			if err == nil {
				_, err = wagePay.Call(o, w)
			}
			if err != nil {
				return err
			}
		}
	}))
	return s
}

// eachMinute pays the names of the release; names has a list for each. change completes each wage.
func eachMinute(pay payWage, change func(o *reprise.Orchestration, w *wage, release int), names ...string) func(*reprise.Orchestration, int) error {
	return func(o *reprise.Orchestration, release int) error {
		for name := range strings.FieldsSeq(names[min(release, len(names))-1]) {
			w := wage{Name: name}
			if change != nil {
				change(o, &w, release)
			}
			if err := errors.Join(pay(o, w), o.Sleep(time.Minute)); err != nil {
				return err
			}
		}
		return nil
	}
}

// open starts the run, and returns after so many wages.
func (s *wageOffice) open(t *testing.T, start starter, wages int, opts ...reprisetest.Option) {
	s.site = start(t, s.Registry, opts...)
	for _, run := range []reprise.Orchestrator[reprise.None, reprise.None]{wageInbox, wagesRun} {
		if _, err := client.Run(t.Context(), s.Client(), run, reprise.None{}, client.WithID(history.InstanceID(run.Name()))); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Duration(wages)*time.Minute - 30*time.Second) // simulated, as are all sleeps here
	synctest.Wait()
}

// deploy lets a release run for four minutes. Its program has the same name.
func (s *wageOffice) deploy(release int32) {
	s.release.Store(release)
	s.killCode()
	time.Sleep(4 * time.Minute)
	synctest.Wait()
}

// expect checks the wages, and returns why the run is parked. Unless it should be, it must have completed.
func (s *wageOffice) expect(t *testing.T, paid string, parks bool) string {
	t.Helper()
	in, err := s.Client().Status(t.Context(), "wages")
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.paid, " "); err != nil || got != paid || parks != (in.Parked != "") || !parks && in.Status != history.Completed {
		t.Fatalf("paid %q, want %q; the run is %v, and parked for %q; %v", got, paid, in.Status, in.Parked, err)
	}
	return in.Parked
}

func wageCodecs(t *testing.T) map[string]reprise.Codec {
	encrypted, err := encryption.FromText("encrypt " + envelope.NewKey())
	if err != nil {
		t.Fatal(err)
	}
	return map[string]reprise.Codec{"json": reprise.JSON, "encrypted": encrypted, "salted": reprisetest.SaltedCodec}
}

func padded(bytes int) func(*reprise.Orchestration, *wage, int) {
	return func(_ *reprise.Orchestration, w *wage, _ int) { w.Text = strings.Repeat("x", bytes) }
}

func TestReleaseThatSortsAListParksTheRun(t *testing.T) {
	for kind, pay := range waysToPay {
		for name, codec := range wageCodecs(t) {
			for _, bytes := range []int{0, 8 << 10} {
				if kind != "activity" && kind != "local" && (name == "json") != (bytes == 0) {
					continue
				}
				t.Run(fmt.Sprint(kind, " ", name, " ", bytes), func(t *testing.T) {
					bothWays(t, func(t *testing.T, start starter) {
						s := newWageOffice(codec, eachMinute(pay, padded(bytes), "Zoe Ann", "Ann Zoe"))
						s.open(t, start, 1, reprisetest.MayPark())
						s.deploy(2)
						why := s.expect(t, "Zoe", true)
						if !strings.Contains(why, "changed the order of a list") || name == "encrypted" && strings.Contains(why, "Zoe") {
							t.Errorf("parked for: %s", why)
						}
					})
				})
			}
		}
	}
}

func TestChangedOrderIsFoundAmongOtherChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(o *reprise.Orchestration, w *wage, release int)
		after  string // the names of release 2
	}{
		"a new field":     {func(_ *reprise.Orchestration, w *wage, r int) { w.Currency = []string{"", "EUR"}[r-1] }, "Ann Bob Zoe"},
		"a removed field": {func(_ *reprise.Orchestration, w *wage, r int) { w.Currency = []string{"EUR", ""}[r-1] }, "Ann Bob Zoe"},
		"the clock":       {func(o *reprise.Orchestration, w *wage, _ int) { w.Due = o.Now().Add(72 * time.Hour) }, "Ann Bob Zoe"},
		"a new ID":        {func(o *reprise.Orchestration, w *wage, _ int) { w.Text = "ref-" + o.NewID() }, "Ann Bob Zoe"},
		"a long text and a new field": {func(_ *reprise.Orchestration, w *wage, r int) {
			w.Text, w.Currency = strings.Repeat("x", 2500), []string{"", "EUR"}[r-1]
		}, "Ann Bob Zoe"},
		"a long text and the clock": {func(o *reprise.Orchestration, w *wage, _ int) {
			w.Text, w.Due = strings.Repeat("x", 2500), o.Now()
		}, "Ann Bob Zoe"},
		"others in between": {nil, "Bob Ann Cid Zoe"},
		"one is dropped":    {nil, "Bob Ann Cid"},
	} {
		for codecName, codec := range wageCodecs(t) {
			t.Run(name+" "+codecName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(time.Second) // a time on a full five minutes counts as data
					s := newWageOffice(codec, eachMinute(waysToPay["activity"], c.change, "Zoe Bob Ann", c.after))
					s.open(t, startInNode, 2, reprisetest.MayPark())
					s.deploy(2)
					s.expect(t, "Zoe Bob", true)
				})
			})
		}
	}
}

func TestChangedOrderIsFoundInHugeInputsWithTimesAndIDs(t *testing.T) {
	change := func(o *reprise.Orchestration, w *wage, _ int) {
		w.Due, w.Text = o.Now().Add(time.Hour), o.NewID()+" hired 1999-03-04T00:00:00Z "+strings.Repeat("x", 80<<10)
	}
	for _, kind := range []string{"activity", "local", "child"} {
		for _, after := range []string{"Ann Bob Zoe", "Bob Zoe Ann"} {
			t.Run(kind+" "+after, func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					time.Sleep(time.Second) // a time on a full five minutes counts as data
					s := newWageOffice(reprise.JSON, eachMinute(waysToPay[kind], change, "Zoe Bob Ann", after))
					s.open(t, start, 2, reprisetest.MayPark())
					s.deploy(2)
					s.expect(t, "Zoe Bob", true)
				})
			})
		}
	}
}

func TestReleaseThatRestoresTheOrderUnparksTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWageOffice(reprise.JSON, eachMinute(waysToPay["activity"], nil, "Zoe Bob Ann", "Bob Zoe Ann"))
		s.open(t, startInNode, 2, reprisetest.MayPark())
		s.release.Store(2)
		report, err := preflight.Run(t.Context(), s.Client(), s.Registry)
		if text := report.String(); err == nil || report.WouldPark != 1 || !strings.Contains(text, `"pay" input={"Name":"Zoe"}, with the input that event`) {
			t.Errorf("preflight says: %s, %v", text, err)
		}
		s.deploy(2)
		s.expect(t, "Zoe Bob", true)
		if answer, err := s.Client().Why(t.Context(), "wages"); err != nil || !strings.Contains(fmt.Sprint(answer), "in their recorded order") {
			t.Errorf("why says: %v, %v", answer, err)
		}
		reprise.Bind(s.Registry, reprise.NewActivity[int, int]("makes another program"), func(context.Context, int) (int, error) { return 0, nil })
		s.Deploy(s.Registry)
		s.deploy(1)
		s.expect(t, "Zoe Bob Ann", false)
	})
}

// Three others would be paid before the code asks for Zoe again.
func TestReleaseThatSortsAResultParksBeforeANewStep(t *testing.T) {
	staff := reprise.NewActivity[reprise.None, []wage]("staff")
	for _, name := range []string{"json", "encrypted"} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				s := newWageOffice(wageCodecs(t)[name], func(o *reprise.Orchestration, release int) error {
					wages, err := staff.Call(o, reprise.None{})
					if release == 2 {
						slices.Reverse(wages)
					}
					for i, w := range wages {
						w.Cents, w.Text = w.Cents+release, fmt.Sprint("line ", i)
						err = errors.Join(err, errorOfStep(wagePay.Call(o, w)), o.Sleep(time.Minute))
					}
					return err
				})
				reprise.Bind(s.Registry, staff, func(context.Context, reprise.None) ([]wage, error) {
					return []wage{{Name: "Zoe"}, {Name: "Dan"}, {Name: "Cid"}, {Name: "Bob"}, {Name: "Ann"}}, nil
				})
				s.open(t, start, 1, reprisetest.MayPark())
				s.deploy(2)
				if why := s.expect(t, "Zoe", true); !strings.Contains(why, "for another item of a list") {
					t.Errorf("parked for: %s", why)
				}
			})
		})
	}
}

func TestReleaseMayChangeWhatItPasses(t *testing.T) {
	for name, change := range map[string]func(o *reprise.Orchestration, w *wage, release int){
		"a new field":      func(_ *reprise.Orchestration, w *wage, r int) { w.Currency = []string{"", "EUR"}[r-1] },
		"a removed field":  func(_ *reprise.Orchestration, w *wage, r int) { w.Currency = []string{"EUR", ""}[r-1] },
		"another value":    func(_ *reprise.Orchestration, w *wage, r int) { w.Cents = len(w.Name) + r },
		"a long text":      func(_ *reprise.Orchestration, w *wage, r int) { w.Text = strings.Repeat(strconv.Itoa(r), 8<<10) },
		"a later deadline": func(o *reprise.Orchestration, w *wage, r int) { w.Due = o.Now().AddDate(0, 0, r) },
		"a salted field":   func(_ *reprise.Orchestration, w *wage, _ int) { w.Secret = "pin" },
		"a long salted field": func(_ *reprise.Orchestration, w *wage, _ int) {
			w.Secret = saltedText(strings.Repeat("x", 8<<10))
		},
	} {
		for codecName, codec := range wageCodecs(t) {
			for _, kind := range []string{"activity", "local"} {
				t.Run(name+" "+codecName+" "+kind, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						const names = "Jo Zoe Zoe Jo Anna Zoe"
						s := newWageOffice(codec, eachMinute(waysToPay[kind], change, names))
						s.open(t, startInNode, 3)
						s.deploy(2)
						s.expect(t, names, false)
					})
				})
			}
		}
	}
}

// mapOrder stands for a range over a map: each replay has another order. The real one may repeat itself.
func mapOrder(names ...string) func() []string {
	var replays atomic.Int32
	return func() []string {
		first := int(replays.Add(1)-1) % len(names)
		return slices.Concat(names[first:], names[:first])
	}
}

// The other names would be paid before the code asks for Zoe again.
func TestProgramThatDisagreesWithItselfParksAtOnce(t *testing.T) {
	for kind, pay := range waysToPay {
		for _, bytes := range []int{0, 8 << 10} {
			t.Run(fmt.Sprint(kind, " ", bytes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					names := mapOrder(strings.Fields("Zoe Ann Bob Cid Dan Eve Fay Gus Hal Ida Jo Kim")...)
					s := newWageOffice(reprise.JSON, func(o *reprise.Orchestration, _ int) error {
						return eachMinute(pay, padded(bytes), strings.Join(names(), " "))(o, 1)
					})
					s.open(t, startInNode, 4, reprisetest.MayPark())
					if why := s.expect(t, "Zoe", true); !strings.Contains(why, "the same program has recorded the step; the likely cause is a range over a map") {
						t.Errorf("parked for: %s", why)
					}
				})
			})
		}
	}
}

func TestProgramMustRepeatItsTimes(t *testing.T) {
	for name, change := range map[string]func(o *reprise.Orchestration, w *wage, replay int){
		"a deadline": func(o *reprise.Orchestration, w *wage, replay int) { w.Due = o.Now().AddDate(0, 0, replay) },
		"a text beside the clock": func(o *reprise.Orchestration, w *wage, replay int) {
			w.Due, w.Text = o.Now(), strings.Repeat(strconv.Itoa(replay), 80<<10)
		},
		"the host's time": func(_ *reprise.Orchestration, w *wage, replay int) {
			w.Due = time.Date(2000, 1, 1, 0, 0, 0, replay, time.UTC)
		},
	} {
		for _, kind := range []string{"activity", "local"} {
			t.Run(name+" "+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var replays atomic.Int32
					s := newWageOffice(reprise.JSON, func(o *reprise.Orchestration, _ int) error {
						return eachMinute(waysToPay[kind], change, "Zoe Ann")(o, int(replays.Add(1)))
					})
					s.open(t, startInNode, 4, reprisetest.MayPark())
					if why := s.expect(t, "Zoe", true); !strings.Contains(why, "the same program has recorded the step") {
						t.Errorf("parked for: %s", why)
					}
				})
			})
		}
	}
}

func TestReleaseThatSwapsTwoDeadlinesParksTheRun(t *testing.T) {
	for _, late := range []time.Duration{0, 77 * time.Second, 77*time.Second + 123456789} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(late) // simulated; the clock has other digits in each case
			s := newWageOffice(reprise.JSON, func(o *reprise.Orchestration, release int) error {
				due := []time.Time{o.Now().AddDate(0, 0, release), o.Now().AddDate(0, 0, 3-release)}
				next := func(_ *reprise.Orchestration, w *wage, _ int) { w.Due, due = due[0], due[1:] }
				return eachMinute(waysToPay["activity"], next, "Zoe Zoe")(o, 1)
			})
			s.open(t, startInNode, 1, reprisetest.MayPark())
			s.deploy(2)
			s.expect(t, "Zoe", true)
		})
	}
}

func TestRangeOverAMapPaysNobodyTwiceAfterACrash(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		wages := map[string]int{}
		for i := range 40 {
			wages[strconv.Itoa(i)] = 100
		}
		s := newWageOffice(reprise.JSON, func(o *reprise.Orchestration, _ int) error {
			//reprisevet:ignore it is the mistake
			return eachMinute(waysToPay["activity"], nil, strings.Join(slices.Collect(maps.Keys(wages)), " "))(o, 1)
		})
		s.open(t, start, 20, reprisetest.Keep(), reprisetest.MayPark())
		s.deploy(1)
		time.Sleep(20 * time.Minute)
		s.mu.Lock()
		defer s.mu.Unlock()
		if once := slices.Compact(slices.Sorted(slices.Values(s.paid))); len(once) != len(s.paid) || len(once) < 20 {
			t.Errorf("paid %v", s.paid)
		}
	})
}

package authoring_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestSequence(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		for range 3 {
			var err error
			if n, err = double.Call(o, n); err != nil {
				return nil, err
			}
		}
		return n, o.SetCustomStatus("done")
	}), "test", "5")
	if output(t, r) != "40" || string(r.status) != `"done"` {
		t.Errorf("%s, status %s", r.end.Result, r.status)
	}
}

func TestCombinators(t *testing.T) {
	for _, c := range []struct {
		name string
		fn   func(o *reprise.Orchestration, n int) (any, error)
		want string
	}{
		{"all", func(o *reprise.Orchestration, n int) (any, error) {
			return reprise.All(o, double.Start(o, 1), double.Start(o, 2), double.Start(o, 3))
		}, "[2,4,6]"},
		{"any", func(o *reprise.Orchestration, n int) (any, error) {
			i, v, err := reprise.Any(o, never.Start(o, reprise.None{}), double.Start(o, 2), double.Start(o, 3))
			return []int{i, v}, err
		}, "[1,4]"},
		{"select", func(o *reprise.Orchestration, n int) (any, error) {
			return reprise.Race(o, never.Start(o, reprise.None{}), o.Timer(time.Hour), o.Timer(time.Minute))
		}, "2"},
		{"first, again and again", func(o *reprise.Orchestration, n int) (any, error) {
			var order []int
			tick, deadline := o.Timer(time.Minute), o.Timer(150*time.Second)
			for {
				first, err := reprise.First(o, never.Start(o, reprise.None{}), deadline, tick)
				if order = append(order, first); err != nil || first == 1 {
					return []any{order, o.Now().Sub(began).String()}, err
				}
				tick = o.Timer(time.Minute)
			}
		}, `[[2,2,1],"2m30s"]`},
		{"as completed", func(o *reprise.Orchestration, n int) (any, error) {
			early, late := double.Start(o, 2), double.Start(o, 1)
			_, _ = late.Await(o)
			var got []int
			for i, r := range reprise.AsCompleted(o, late, double.Start(o, 7), early) {
				got = append(got, i, r.Value)
			}
			return got, nil
		}, "[2,4,0,2,1,14]"},
		{"as completed, left early", func(o *reprise.Orchestration, n int) (any, error) {
			lost := never.Start(o, reprise.None{})
			for range reprise.AsCompleted(o, lost, double.Start(o, 1)) {
				break
			}
			_, err := lost.Await(o)
			return errors.Is(err, reprise.ErrCanceled), nil
		}, "true"},
		{"in time", func(o *reprise.Orchestration, n int) (any, error) {
			return reprise.WithTimeout(o, time.Hour, double.Start(o, 4))
		}, "8"},
		{"too late", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := reprise.WithTimeout(o, time.Hour, never.Start(o, reprise.None{}))
			return []any{errors.Is(err, reprise.ErrTimeout), o.Now().Sub(began).String()}, nil
		}, `[true,"1h0m0s"]`},
		{"sleep", func(o *reprise.Orchestration, n int) (any, error) {
			o.Sleep(72 * time.Hour)
			return o.Now().Sub(began).String(), nil
		}, `"72h0m0s"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := both(t, with(c.fn), "test", "1", "never")
			if got := output(t, r); got != c.want {
				t.Errorf("%s, want %s\n%s", got, c.want, r.history())
			}
			if strings.HasPrefix(c.name, "first") {
				if strings.Contains(r.history(), "Canceled") {
					t.Errorf("something was canceled:\n%s", r.history())
				}
				return
			}
			open := map[int32]bool{} // whatever lost another race is canceled
			for _, e := range r.recorded {
				switch b := e.Body.(type) {
				case *history.TaskScheduled, *history.TimerCreated:
					open[e.ID] = true
				case *history.TaskCompleted:
					delete(open, b.TaskID)
				case *history.TimerFired:
					delete(open, b.TimerID)
				case *history.TaskCancelRequested:
					delete(open, b.TaskID)
				case *history.TimerCanceled:
					delete(open, b.TimerID)
				}
			}
			if len(open) > 0 {
				t.Errorf("still open: %v\n%s", open, r.history())
			}
		})
	}
}

func TestMap(t *testing.T) {
	items := make([]int, 30)
	for i := range items {
		items[i] = i
	}
	r := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		if _, err := reprise.Map(o, items, 0, func(o *reprise.Orchestration, i int) reprise.Future[int] { return double.Start(o, i) }); err == nil {
			return nil, errors.New("a limit of 0 is accepted")
		}
		return reprise.Map(o, items, reprise.Limit(4), func(o *reprise.Orchestration, i int) reprise.Future[int] { return double.Start(o, i) })
	}), "test", "7")
	if got := output(t, r); !strings.HasPrefix(got, "[0,2,4,6,8,") || !strings.HasSuffix(got, ",58]") {
		t.Errorf("output %s", got)
	}
	pending, most := 0, 0
	for _, e := range r.recorded {
		switch e.Body.(type) {
		case *history.TaskScheduled:
			pending++
		case *history.TaskCompleted:
			pending--
		}
		most = max(most, pending)
	}
	if most != 4 {
		t.Errorf("%d were pending at a time", most)
	}
	canceled := both(t, with(func(o *reprise.Orchestration, n int) (any, error) {
		ask.Start(o, "enough")
		_, err := reprise.Map(o, items, 4, func(o *reprise.Orchestration, _ int) reprise.Future[int] { return never.Start(o, reprise.None{}) })
		return nil, err
	}), "test", "7", "never")
	if canceled.end.Status != history.Canceled || canceled.end.Failure.Message != "canceled: enough" {
		t.Errorf("%s %+v", canceled.end.Status, canceled.end.Failure)
	}
}

//go:build long

package oldplans

// This file is also compiled in release 0.5, so it uses only released names.

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition"
)

// serveSwitch is the environment variable with which the program answers questions on its standard input.
const serveSwitch = "REPRISE_TEST_PLANNER"

func TestMain(m *testing.M) {
	debug.SetGCPercent(1000) // little stays in memory
	if os.Getenv(serveSwitch) == "" {
		m.Run()
		return
	}
	for in, out := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout); ; {
		var q question
		err := in.Decode(&q)
		if errors.Is(err, io.EOF) {
			return
		}
		check(err)
		check(out.Encode(q.answers()))
	}
}

var (
	address = partition.NewAddress(1, history.DefaultTaskHub, "order")
	// choices has each one without repeats, and then with them.
	choices = [...]history.Undone{
		"", history.Undone("").AllowRepeats(),
		history.KeepUndone, history.KeepUndone.AllowRepeats(),
		history.RedoUndone, history.RedoUndone.AllowRepeats(),
	}
)

// question has the rows of a run that has ended.
type question struct {
	Rows    memrows.Store
	Now     time.Time
	Choices []int // indexes
}

// answer is what a rewind does.
type answer struct {
	Forecast partition.RewindForecast
	Refusal  string
	Cut      int64
	Written  map[string]string
	Effects  string
}

func (q question) answers() (all [len(choices)]answer) {
	for _, i := range q.Choices {
		a, s := &all[i], store{maps.Clone(q.Rows)}
		r, o := must(partition.ReadRecord(s, address)), partition.RewindOptions{Form: partition.WithNotes, Undone: choices[i]}
		var err error
		if a.Forecast, err = partition.ForecastRewindWith(o, s, address, r); errors.Is(err, partition.ErrNotRewindable) {
			a.Refusal = err.Error()
			continue
		}
		check(err)
		fx := must(partition.RewindWith(o, s, address, r, q.Now))
		for _, m := range fx.Sent {
			a.Effects += string(m.To) + string(history.EncodeEvents([]history.Event{m.Event}))
		}
		a.Effects += fmt.Sprint(len(fx.Tasks), len(fx.Armed))
		a.Cut, a.Written = r.Episodes, changes(q.Rows, s.Store)
	}
	return all
}

func changes(before, after memrows.Store) map[string]string {
	changed := make(map[string]string)
	for key := range before {
		if _, stays := after[key]; !stays {
			changed[key] = "deleted"
		}
	}
	for key, value := range after {
		if old, was := before[key]; !was || string(old) != string(value) {
			changed[key] = string(value)
		}
	}
	return changed
}

// store also counts sizes.
type store struct{ memrows.Store }

func (s store) AddSize(key []byte, bytes int64) {
	t := must(partition.DecodeTally(s.Store[string(key)]))
	t.Bytes += bytes
	s.Set(key, t.Encode())
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

package host

import (
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise"
)

// waitOf prepares one of [waitOps].
func (r *run) waitOf(b *block, c frame) *wait {
	switch c.Op {
	case "await":
		return r.awaitOne(c)
	case "race":
		return r.awaitWinner(c, reprise.Race)
	case "first":
		return r.awaitWinner(c, reprise.First)
	case "all":
		return r.awaitAll(c)
	case "map":
		return r.awaitMap(b, c)
	case "batch":
		return awaitBatch(c)
	case "until":
		met := new(bool)
		r.conditions[c.ID] = met
		return &wait{do: func(o *reprise.Orchestration) (json.RawMessage, error) {
			defer delete(r.conditions, c.ID)
			return nil, o.WaitUntil(func() bool { return *met })
		}}
	case "undo":
		saga, f := r.sagaOf(c), r.futureOf(c)
		return &wait{do: func(o *reprise.Orchestration) (json.RawMessage, error) { return nil, saga.Undo(o, f.Future) }}
	case "block":
		return r.openBlock(b, c)
	}
	panic(fmt.Sprintf("the host knows no command %q", c.Op))
}

func (r *run) awaitOne(c frame) *wait {
	f, limit := r.futureOf(c), must(parseDuration(c.Duration))
	return &wait{what: f.what, do: func(o *reprise.Orchestration) (value json.RawMessage, err error) {
		if isAbsent(c.Duration) {
			value, err = f.Await(o)
		} else {
			value, err = reprise.WithTimeout(withTimerName(o, c), limit, f.Future)
		}
		if err != nil {
			return nil, err
		}
		return value, takeUpdates(o, f)
	}}
}

func (r *run) awaitWinner(c frame, winner func(*reprise.Orchestration, ...reprise.Awaitable) (int, error)) *wait {
	cases := make([]reprise.Awaitable, len(c.Of))
	for i, id := range c.Of {
		cases[i] = r.future(id).Future
	}
	return &wait{do: func(o *reprise.Orchestration) (json.RawMessage, error) {
		index, err := winner(o, cases...)
		if err != nil {
			return nil, err
		}
		return json.Marshal(index)
	}}
}

func (r *run) awaitAll(c frame) *wait {
	futures, plain := make([]*future, len(c.Of)), make([]reprise.Future[json.RawMessage], len(c.Of))
	for i, id := range c.Of {
		futures[i] = r.future(id)
		plain[i] = futures[i].Future
	}
	return &wait{what: "outputs of all", do: func(o *reprise.Orchestration) (json.RawMessage, error) {
		values, err := reprise.All(o, plain...)
		if err != nil {
			return nil, err
		}
		return arrayOf(values), takeUpdates(o, futures...)
	}}
}

func (r *run) awaitMap(b *block, c frame) *wait {
	w := &wait{what: "outputs of map"}
	w.do = func(o *reprise.Orchestration) (json.RawMessage, error) {
		var futures []*future
		values, err := reprise.Map(o, make([]struct{}, c.Count), reprise.Limit(c.Limit), func(*reprise.Orchestration, struct{}) reprise.Future[json.RawMessage] {
			_, idle := r.advance(strand{b, visitor}, fact{frame: frame{Op: "item", ID: c.ID, Index: len(futures)}, source: sourceOf(c)})
			r.moveTo(sourceOf(c))
			f := r.future(idle.ID)
			futures, w.items = append(futures, f), append(w.items, idle.ID)
			return f.Future
		})
		if err != nil {
			return nil, err
		}
		return arrayOf(values), takeUpdates(o, futures...)
	}
	return w
}

func awaitBatch(c frame) *wait {
	list := activityOf[json.RawMessage, reprise.Page[json.RawMessage, json.RawMessage]](needed(c.List, "list"))
	var each reprise.ItemStep[json.RawMessage]
	switch t := needed(c.Target, "target"); t.Kind {
	case "activity":
		each = activityOf[json.RawMessage, json.RawMessage](t)
	case "orchestrator":
		each = reprise.NewOrchestrator[json.RawMessage, json.RawMessage](t.Name).Version(t.Version)
	default:
		panic(t.unknownKind())
	}
	return &wait{do: func(o *reprise.Orchestration) (json.RawMessage, error) {
		report, err := reprise.Batch(o, list, each, reprise.Limit(c.Limit), reprise.Tolerate(c.Tolerate), reprise.From(c.body))
		if err != nil {
			return nil, err
		}
		return json.Marshal(report)
	}}
}

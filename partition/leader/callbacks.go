package leader

import (
	"container/list"
	"sync"

	"github.com/reprise-run/reprise/api"
)

// callbacks are the functions of other leaders and nodes that wait for an answer without a time limit. Each
// is called exactly once, even if the loop ends with a panic while only its stack holds one. It is safe
// for concurrent use.
type callbacks struct {
	mu   sync.Mutex // protects open, and the values of its elements
	open list.List  // of func(), which answers with [api.ErrNotLeading]
}

// add notes a callback that waits. Whoever wants to answer it must first get true from [callbacks.take].
func (c *callbacks) add(fail func()) *list.Element {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open.PushBack(fail)
}

// take reports whether the callback is still to be called. It returns true only once.
func (c *callbacks) take(e *list.Element) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := c.open.Remove(e) != nil
	e.Value = nil
	return waits
}

// failAll answers all callbacks that still wait.
func (c *callbacks) failAll() {
	c.mu.Lock()
	var all []func()
	for e := c.open.Front(); e != nil; e = c.open.Front() {
		all = append(all, c.open.Remove(e).(func()))
		e.Value = nil
	}
	c.mu.Unlock()
	for _, fail := range all {
		fail()
	}
}

// once adds a callback, and returns the function through which to call it.
func once[T any](c *callbacks, done func(T, error)) func(T, error) {
	e := c.add(func() {
		var nothing T
		done(nothing, api.ErrNotLeading)
	})
	return func(answer T, err error) {
		if c.take(e) {
			done(answer, err)
		}
	}
}

// onceWithoutAnswer is [once] for a callback that takes only an error.
func onceWithoutAnswer(c *callbacks, done func(error)) func(error) {
	e := c.add(func() { done(api.ErrNotLeading) })
	return func(err error) {
		if c.take(e) {
			done(err)
		}
	}
}

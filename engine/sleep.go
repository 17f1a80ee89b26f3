package engine

import (
	"cmp"
	"slices"
)

// The condition of a waiting coroutine is asked after each event. With thousands of coroutines, that would be
// quadratic. So one that knows what can end its wait sleeps until then. That changes nothing in the order of coroutines.

// Bell wakes the coroutines that sleep in [Handle.WaitForBells]. The zero value is ready to use.
type Bell struct{ sleepers []*coroutine }

// WaitForBells is [Handle.Wait] for a condition that has no effects, and only becomes true when one of the bells rings.
func (h *Handle) WaitForBells(a, b *Bell, ready func() bool) { h.wait(ready, [2]*Bell{a, b}) }

// Ring has the conditions of the sleepers asked again.
func (b *Bell) Ring() {
	sleepers := b.sleepers
	b.sleepers = nil
	for _, c := range sleepers {
		x := c.execution
		c.leaveBells()
		last := x.asleep[len(x.asleep)-1]
		x.asleep[c.asleepAt], last.asleepAt = last, c.asleepAt
		x.asleep = slices.Delete(x.asleep, len(x.asleep)-1, len(x.asleep))
		x.coroutines = slices.Insert(x.coroutines, x.placeOf(c), c)
	}
}

func (c *coroutine) leaveBells() {
	for _, b := range c.bells {
		b.sleepers = without(b.sleepers, c)
	}
}

// putAway removes the coroutines that have ended from those that are awake, and lets those sleep that wait for bells.
func (x *Execution) putAway() {
	x.coroutines = slices.DeleteFunc(x.coroutines, func(c *coroutine) bool {
		if c.ended || c.bells[0] == nil || c.panic.waits || x.isReady(c.ready) {
			return c.ended
		}
		c.asleepAt, x.asleep = len(x.asleep), append(x.asleep, c)
		for _, b := range c.bells {
			b.sleepers = append(b.sleepers, c)
		}
		return true
	})
}

// wakeAll puts all coroutines into x.coroutines, for code that looks at each.
func (x *Execution) wakeAll() {
	if len(x.asleep) == 0 {
		return
	}
	for _, c := range x.asleep {
		for _, b := range c.bells {
			b.sleepers = nil
		}
	}
	x.coroutines, x.asleep = append(x.coroutines, x.asleep...), nil
	slices.SortFunc(x.coroutines, byNumber)
}

func (x *Execution) hasCoroutines() bool { return len(x.coroutines) > 0 || len(x.asleep) > 0 }

// placeOf returns the index that c has, or would have, in x.coroutines.
func (x *Execution) placeOf(c *coroutine) int {
	i, _ := slices.BinarySearchFunc(x.coroutines, c, byNumber)
	return i
}

func byNumber(a, b *coroutine) int { return cmp.Compare(a.number, b.number) }

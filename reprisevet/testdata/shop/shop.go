// Package shop has what the samples use from another package.
package shop

import (
	"iter"
	"os"
	"sort"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/deep"
)

var (
	Charge = reprise.NewActivity[string, int]("charge")
	Batch  = reprise.NewActivity[any, int]("batch")
	Age    = reprise.NewQuery[int, time.Duration]("age")

	Region   = os.Getenv("REGION")
	Discount int
	Limit    int
	Clock    deep.Clock[int]

	//reprisevet:ignore only a metric
	Orders int
)

func Stamp() time.Time { return stamp() }
func stamp() time.Time { return Clock.Read() }

func SetDiscount(d int) { Discount = d }

//reprisevet:ignore only a metric
func Measure() { _ = time.Now() }

func Pay(o *reprise.Orchestration, item string) { Charge.Call(o, item) }

func Late(o *reprise.Orchestration) {
	time.Sleep(1) // want `waits in real time`
}

type Cart struct{ items map[string]int }

func (c *Cart) Add(item string) { c.add(item) }
func (c *Cart) add(item string) { c.items[item]++ }
func (c *Cart) Size() int       { return len(c.items) }

func (c *Cart) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for item := range c.items {
			if !yield(item) {
				return
			}
		}
	}
}

func (c *Cart) Each(visit func(string)) {
	for item := range c.items {
		visit(item)
	}
}

func Keys[M ~map[string]V, V any](m M) (keys []string) {
	for k := range m {
		keys = append(keys, k)
	}
	return
}

func SortedKeys(m map[string]int) []string {
	keys := Keys(m)
	Arrange(keys)
	return keys
}

func Arrange(keys []string) { sort.Strings(keys) }

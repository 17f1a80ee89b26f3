package partition

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

func fenceField(c *pack.Codec, v *history.Fence) {
	pack.Number(c, &v.Epoch)
	pack.Number(c, &v.N)
}

// tagsField is an array of names and values, sorted by name, or nil if there are none.
func tagsField(c *pack.Codec, v *map[string]string) {
	switch {
	case !c.Next():
	case c.W != nil && len(*v) == 0:
		c.W.Nil()
	case c.W != nil:
		c.W.Array(2 * len(*v))
		for _, k := range slices.Sorted(maps.Keys(*v)) {
			c.W.String(k)
			c.W.String((*v)[k])
		}
	case !c.R.IsNil():
		n := c.R.Array()
		if n%2 != 0 {
			c.R.Fail("a tag has no value")
		}
		*v = make(map[string]string, n/2)
		for ; n > 0 && c.R.Err() == nil; n -= 2 {
			k := c.R.String()
			(*v)[k] = c.R.String()
		}
	}
}

// shared is a value of package history, or nil.
func shared[T any, P history.Value[T]](c *pack.Codec, v *P) {
	switch {
	case !c.Next():
	case c.W != nil:
		history.WriteField(c.W, *v)
	default:
		*v = history.ReadField[T, P](c.R)
	}
}

// values is an array of values of package history.
func values[T any, P history.Value[T]](c *pack.Codec, v *[]T) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(len(*v))
		for i := range *v {
			history.WriteField(c.W, P(&(*v)[i]))
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			if item := history.ReadField[T, P](c.R); item != nil {
				*v = append(*v, *item)
			}
		}
	}
}

// nested is an array that has the given number of fields, or nil. list writes or reads these
// fields. When writing, present says whether to write the array or nil. When reading, it may also have
// one of the numbers in known.
func nested(c *pack.Codec, present bool, fields int, list func(), known ...int) {
	if !c.Next() {
		return
	}
	left := c.Left
	switch {
	case c.W != nil && !present:
		c.W.Nil()
	case c.W != nil:
		c.W.Array(fields)
		c.Left = fields
		list()
	case !c.R.IsNil():
		if c.Left = c.R.Array(); c.Left != fields && !slices.Contains(known, c.Left) {
			c.R.Fail(fmt.Sprintf("%d fields where %d belong", c.Left, fields))
		}
		list()
	}
	c.Left = left
}

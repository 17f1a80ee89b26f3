package rows

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// FenceField is two numbers.
func FenceField(c *pack.Codec, v *history.Fence) {
	pack.Number(c, &v.Epoch)
	pack.Number(c, &v.N)
}

// TagsField is an array of names and values, sorted by name, or nil if there are none.
func TagsField(c *pack.Codec, v *map[string]string) {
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

// ValueField is a value of package history, or nil.
func ValueField[T any, P history.Value[T]](c *pack.Codec, v *P) {
	switch {
	case !c.Next():
	case c.W != nil:
		history.WriteField(c.W, *v)
	default:
		*v = history.ReadField[T, P](c.R)
	}
}

// ValuesField is an array of values of package history.
func ValuesField[T any, P history.Value[T]](c *pack.Codec, v *[]T) {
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

// NestedField is an array that has the given number of fields, or nil. list writes or reads these
// fields. When writing, present says whether to write the array or nil. When reading, it may also have
// one of the numbers in known.
func NestedField(c *pack.Codec, present bool, fields int, list func(), known ...int) {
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

// ItemsField reads or writes a list whose items have the given fields.
func ItemsField[T any](c *pack.Codec, v *[]T, fields func(*T, *pack.Codec)) {
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(len(*v))
		for i := range *v {
			fields(&(*v)[i], &pack.Codec{W: c.W})
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			var item T
			fields(&item, &pack.Codec{R: c.R})
			*v = append(*v, item)
		}
	}
}

// OrNew returns *v, and makes it first if it is nil: a [NestedField] that is read needs a value to fill.
func OrNew[T any](v **T) *T {
	if *v == nil {
		*v = new(T)
	}
	return *v
}

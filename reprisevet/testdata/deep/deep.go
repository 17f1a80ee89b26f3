// Package deep is two imports away from the orchestrators.
package deep

import "time"

type Clock[T any] struct{}

func (Clock[T]) Read() time.Time { return time.Now() }

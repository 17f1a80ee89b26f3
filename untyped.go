package reprise

import "reflect"

// The compiler builds all methods of a generic type again for each set of type arguments, in each package that uses it,
// whether or not they are called. So [Activity], [Future] and the like are thin shells. Plain types with the same
// names in lower case do the work, and get values as any.

// function is a function of the user without the types of its input and output.
type function[By any] struct {
	in, out  reflect.Type
	newInput func() any                       // returns a pointer
	call     func(by By, in any) (any, error) // takes that pointer; nil if the user's function is
}

// functionOf is not inlined, for the same reason as [NoOutput].
//
//go:noinline
func functionOf[By, In, Out any](fn func(By, In) (Out, error)) function[By] {
	f := function[By]{in: reflect.TypeFor[In](), out: reflect.TypeFor[Out](), newInput: func() any { return new(In) }}
	if fn != nil {
		f.call = func(by By, in any) (any, error) { return fn(by, *in.(*In)) }
	}
	return f
}

// valueAt returns the value to which a pointer points.
func valueAt(pointer any) any { return reflect.ValueOf(pointer).Elem().Interface() }

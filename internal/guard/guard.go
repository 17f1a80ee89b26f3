package guard

import (
	"fmt"
	"reflect"
)

// Run calls fn on a goroutine of its own, and reports whether it has returned. If fn panics,
// panicked gets the value, in the deferred function that recovers. It may be nil. If fn calls
// runtime.Goexit, panicked is not called.
func Run(fn func(), panicked func(v any)) (returned bool) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer func() {
			if v := recover(); v != nil && panicked != nil {
				panicked(v)
			}
		}()
		fn()
		returned = true
	}()
	<-ended
	return returned
}

// Text is like fmt.Sprint, for any value: an error, or the value of a panic. If the value cannot
// be printed, the text names its type.
func Text(v any) string {
	if text, ok := v.(string); ok {
		return text
	}
	text := fmt.Sprintf("a value of type %T that cannot be printed", v)
	Run(func() {
		if err, _ := v.(error); !Endless(err) && !nestsTooDeep(reflect.ValueOf(v), 0) {
			text = fmt.Sprint(v)
		}
	}, nil)
	return text
}

// maxPrinted is how deep the parts of a printed value may nest.
const maxPrinted = 100

// nestsTooDeep reports whether package fmt would overflow the stack, as it does for a map that
// contains itself. It goes where fmt goes.
func nestsTooDeep(v reflect.Value, depth int) bool {
	if depth > maxPrinted {
		return true
	}
	if v.IsValid() && v.CanInterface() {
		switch v.Interface().(type) {
		case error, fmt.Stringer, fmt.Formatter:
			return false
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		return depth == 0 && nestsTooDeep(v.Elem(), 1)
	case reflect.Interface:
		return nestsTooDeep(v.Elem(), depth+1)
	case reflect.Struct:
		for i := range v.NumField() {
			if nestsTooDeep(v.Field(i), depth+1) {
				return true
			}
		}
	case reflect.Map, reflect.Slice, reflect.Array:
		for _, element := range v.Seq2() {
			if nestsTooDeep(element, depth+1) {
				return true
			}
		}
	}
	return false
}

// Bounds of the errors that an error wraps, far beyond what programs build on purpose.
const (
	maxWrappedDepth = 100_000
	maxWrapped      = 1 << 23
)

// Endless reports whether errors.Is and errors.As would not get to the end of err, as when it
// wraps itself. It panics if a method Unwrap does.
func Endless(err error) bool {
	left := maxWrapped
	var endless func(err error, depth int) bool
	endless = func(err error, depth int) bool {
		if left--; left < 0 || depth > maxWrappedDepth {
			return true
		}
		for _, inner := range Unwrap(err) {
			if endless(inner, depth+1) {
				return true
			}
		}
		return false
	}
	return endless(err, 0)
}

// Unwrap returns the errors that err wraps itself. Some of them may be nil.
func Unwrap(err error) []error {
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		return []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		return e.Unwrap()
	}
	return nil
}

package wire

import (
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// setAll gives each field of v a value of its own.
func setAll(v reflect.Value, n *int64) {
	*n++
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(*n, 0).UTC()))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("json") != "-" { // the others are not for clients
				setAll(v.Field(i), n)
			}
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setAll(v.Elem(), n)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setAll(v.Index(0), n)
	case v.Kind() == reflect.String:
		v.SetString(time.Duration(*n).String())
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanUint():
		v.SetUint(uint64(*n))
	default:
		v.SetInt(*n)
	}
}

// survives checks that a value with all its fields set, and the given ones, stay the same on the wire.
func survives[T any, M proto.Message](t *testing.T, from func(T) M, to func(M) T, more ...T) {
	t.Helper()
	var full T
	setAll(reflect.ValueOf(&full).Elem(), new(int64))
	for _, want := range append(more, full) {
		m := from(want)
		data, err := proto.Marshal(m)
		arrived := m.ProtoReflect().New().Interface().(M)
		if err == nil {
			err = proto.Unmarshal(data, arrived)
		}
		if got := to(arrived); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v\nwant %+v", got, err, want)
		}
	}
}

func TestQueuesAndLimiters(t *testing.T) {
	survives(t, FromQueueLimits, QueueLimits)
	survives(t, fromQueuePosition, queuePosition)
	survives(t, fromLimiterWait, limiterWait)
}

func TestUnknownWhenFullStaysInvalid(t *testing.T) {
	for _, n := range []reprisev1.QueueLimits_WhenFull{-256, 4, 256, 257} {
		if l := QueueLimits(&reprisev1.QueueLimits{PerKey: 1, WhenFull: n}); l.Validate() == nil {
			t.Errorf("%d became %v", n, l.WhenFull)
		}
	}
}

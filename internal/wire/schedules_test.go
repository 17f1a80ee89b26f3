package wire

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/reprise-run/reprise/schedule"
)

// Every field of a schedule that release 0.6 knows arrives.
func TestSchedule(t *testing.T) {
	var want schedule.View
	fill(t, reflect.ValueOf(&want).Elem(), new(int64))
	want.Declared = schedule.Declaration{}
	if got := Schedule(FromSchedule(want)); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v\nwant %+v", got, want)
	}
}

// fill sets everything in a value. It counts in serial, so that exchanged fields differ.
func fill(t *testing.T, v reflect.Value, serial *int64) {
	*serial++
	if v.Type() == reflect.TypeFor[time.Time]() {
		v.Set(reflect.ValueOf(time.Unix(*serial, 8).UTC()))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(t, v.Field(i), serial)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(t, v.Index(0), serial)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{"a": "b"}))
	case reflect.String:
		v.SetString(fmt.Sprint("text ", *serial))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int64:
		v.SetInt(*serial)
	case reflect.Uint8:
		v.SetUint('1')
	default:
		t.Fatalf("teach this test to fill a %v", v.Type())
	}
}

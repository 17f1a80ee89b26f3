package local

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/partition/leader"
)

// The metric of a counter that is not added stays 0.
func TestAllCountersAreAdded(t *testing.T) {
	for field := range reflect.TypeFor[leader.Stats]().Fields() {
		if field.Type.Kind() != reflect.Uint64 || field.Name == "Outbox" { // that one is a gauge
			continue
		}
		var one leader.Stats
		reflect.ValueOf(&one).Elem().FieldByIndex(field.Index).SetUint(1)
		if sum := reflect.ValueOf(added(one, one)).FieldByIndex(field.Index).Uint(); sum != 2 {
			t.Errorf("%s adds up to %d, not 2", field.Name, sum)
		}
	}
}

package wire

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/schedule"
)

func TestSwitchesAreOnForRelease06(t *testing.T) {
	to := func(target schedule.Target) proto.Message { return FromScheduleSpec(schedule.Spec{Target: target}) }
	for what, c := range map[string]struct {
		m    proto.Message
		want string
	}{
		"scheduled start":  {to(schedule.Target{Orchestration: "o"}), "7801"}, // field 15 is true
		"scheduled signal": {to(schedule.Target{Entity: "@e@k", Operation: "add"}), ""},
	} {
		if got := fmt.Sprintf("%x", []byte(c.m.ProtoReflect().GetUnknown())); got != c.want {
			t.Errorf("%s: %s, want %s", what, got, c.want)
		}
	}
}

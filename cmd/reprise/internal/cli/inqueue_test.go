package cli

import (
	"testing"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

func TestScheduleGetsTheTagsOfItsQueue(t *testing.T) {
	var q QueueFlags
	var spec schedule.Spec
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	q.Flags(f)
	if err := f.Parse([]string{"--queue", "runs", "--queue-key", "acme", "--priority", "9"}); err != nil {
		t.Fatal(err)
	}
	err := q.AddTo(&spec, f)
	if got := history.QueueOfTags(spec.Tags); err != nil || got == nil || *got != (history.QueueEntry{Queue: "runs", Key: "acme", Priority: 9}) {
		t.Errorf("%v, %v", spec.Tags, err)
	}
}

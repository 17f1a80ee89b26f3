package activities

import (
	"errors"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/contract"
)

// A copy of a request begins nothing, even if the attempts of the first copy are forgotten, or ran in another process.
func TestRepeatedRequestBeginsNothing(t *testing.T) {
	n := newCrowdedNode(t, 8, 1<<20)
	n.cfg.Process = 7
	first, second, third := n.task("job", 1), n.task("job", 1), n.task("job", 1)
	for _, c := range []struct {
		name  string
		task  contract.ActivityTask
		stamp runStamp
		begun int
		err   error
	}{
		{"the first copy", first, runStamp{From: 1, Number: 5, To: 7}, 1, nil},
		{"its repetition", first, runStamp{From: 1, Number: 5, To: 7, Again: true}, 0, nil},
		{"a repetition that arrives first", second, runStamp{From: 1, Number: 6, To: 7, Again: true}, 1, nil},
		{"its first copy", second, runStamp{From: 1, Number: 6, To: 7}, 0, nil},
		{"a late copy", first, runStamp{From: 1, Number: 5, To: 7}, 0, errOvertaken},
		{"a repetition for the process before", third, runStamp{From: 1, Number: 7, To: 6, Again: true}, 0, errOtherProcess},
		{"a sender that is new and does not know this process", third, runStamp{From: 2, Number: 1, To: 6}, 1, nil},
	} {
		body, err := encodeRun([]contract.ActivityTask{c.task}, c.stamp)
		if err != nil {
			t.Fatal(err)
		}
		b, err := n.handleRun(t.Context(), "b", body)
		if !errors.Is(err, c.err) || n.Load() != c.begun {
			t.Errorf("%s: %d attempts began, error %v", c.name, n.Load(), err)
		}
		var answer runAnswer
		if err == nil && (msgpack.Unmarshal(b, &answer) != nil || len(answer.Verdicts) != 1 || answer.Verdicts[0] != verdictTaken) {
			t.Errorf("%s: answered %+v", c.name, answer)
		}
		n.endAll(0)
		n.recordAll()
	}
}

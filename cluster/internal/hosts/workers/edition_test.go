package workers

import (
	"encoding/hex"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestWrongEditionIsRefused(t *testing.T) {
	for _, rest := range []string{`1}`, `99}`, `"2"}`, `2`} {
		if w, err := unwrapStatus(history.Payload(`{"reprise.edition":` + rest)); err == nil {
			t.Errorf("%s is edition %d", rest, w.Edition)
		}
	}
}

func TestWrongRepairsAreRefused(t *testing.T) {
	for _, rest := range []string{`1}`, `null}`, `[]}`, `[2,1]}`, `[-1,1]}`, `[1,1],"reprise.edition":2}`} {
		if _, err := unwrapStatus(history.Payload(`{"reprise.repaired":` + rest)); err == nil {
			t.Errorf("%s is accepted", rest)
		}
	}
}

func TestGoldenRepairRecord(t *testing.T) {
	if got := repairRecord([2]uint32{2, 3}).Patch; got != "durabletask.repaired: 2-3" {
		t.Errorf("it is stored as %q", got)
	}
}

func TestGoldenNoteBesideThatOfAnAction(t *testing.T) {
	const stored = "a2bb181301009fc0c0a090009090c200c2c2c0c0c0a174" + "88a61dffffffffffffffffff01"
	x, episode := newExecution(contract.ExecutionKey{Instance: "a"}, 0), history.Episode{}
	if err := x.arm(&episode, &history.TimerCreated{}, history.Note{Timer: "t"}.Extra()); err != nil {
		t.Fatal(err)
	}
	e := episode.Decided[0]
	if got := hex.EncodeToString(e.Extra); got != stored || e.TimerName() != "t" {
		t.Errorf("the timer %q is stored as %s", e.TimerName(), got)
	}
	if shown, err := x.add(e); shown != nil || err != nil {
		t.Errorf("workers get %x, %v", shown, err)
	}
}

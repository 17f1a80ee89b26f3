package replay

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise"
)

type failingCodec struct {
	reprise.Codec
	err error
}

func (c failingCodec) Encode(any) ([]byte, error) { return nil, c.err }

func TestTransientErrorIsNoVerdict(t *testing.T) {
	check := func(failure error) (Report, error) {
		r := reprise.NewRegistry(reprise.WithCodec(failingCodec{reprise.JSON, failure}))
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, in int) (int, error) {
			return reprise.NewActivity[int, int]("charge").Call(o, in)
		})
		return Check(t.Context(), oneOrder{}, r, "order")
	}
	noKey := errors.New("no key")
	if report, err := check(reprise.Transient(noKey)); !errors.Is(err, reprise.ErrTransient) {
		t.Errorf("a transient error gives %v, %v", report, err)
	}
	if report, err := check(noKey); err != nil || report.WouldPark != 1 {
		t.Errorf("another error gives %v, %v", report, err)
	}
}

package steps

import (
	"context"
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// refusing is code that answers everything with an error.
type refusing struct {
	Orchestrators
	err error
}

func (r refusing) Episode(context.Context, contract.EpisodeRequest) (history.Episode, error) {
	return history.Episode{}, r.err
}

func (r refusing) Operations(context.Context, contract.EntityRequest) (history.Batch, error) {
	return history.Batch{}, r.err
}

func TestReasonsReachTheLeader(t *testing.T) {
	host := func(err error) Call { return NewHost(refusing{err: err}, refusing{err: err}).Serve }
	refuses := func(err error) Call { return func(context.Context, string, []byte) ([]byte, error) { return nil, err } }
	key := reason.NoKey.With("0a")
	onlyText := contract.Because(contract.ErrCodec, "the payload key is missing: its ID is 0a")
	for name, c := range map[string]struct {
		serve Call
		is    error
		want  reason.Reason
	}{
		"other words":              {host(key.Mark(contract.Because(contract.ErrCodec, "locked"))), contract.ErrCodec, key},
		"words of a user":          {host(onlyText), contract.ErrCodec, reason.Reason{}},
		"unknown name":             {host(contract.ErrUnbound), contract.ErrUnbound, reason.UnknownName.With()},
		"withheld":                 {host(contract.ErrWithheld), contract.ErrWithheld, reason.Withheld.With()},
		"only the text of a key":   {refuses(onlyText), contract.ErrCodec, key},
		"withheld before the host": {refuses(contract.ErrWithheld), contract.ErrWithheld, reason.Withheld.With()},
	} {
		call := Open(Seal(c.serve))
		_, _, ofEpisode := Episode(t.Context(), call, &contract.EpisodeRequest{}, 1)
		_, ofEntity := Operations(t.Context(), call, &contract.EntityRequest{})
		for _, err := range []error{ofEpisode, ofEntity} {
			if got := contract.ReasonOf(err); got != c.want || !errors.Is(err, c.is) {
				t.Errorf("%s: %v has the reason %v, want %v", name, err, got, c.want)
			}
		}
	}
}

package remotecode

import (
	"context"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// withheld returns [contract.ErrWithheld] instead of err if the only code for a step waits for the preflight of workers.
func (hs *hosts) withheld(s *search, err error) error {
	if len(s.tried) == 0 && errors.Is(err, contract.ErrUnbound) && weightOf(err) == 0 && hs.cluster.Withheld != nil && hs.cluster.Withheld(s.work) {
		return contract.ErrWithheld
	}
	return err
}

// harmlessBytes is the size up to which an answer cannot take much memory, however it is decoded.
const harmlessBytes = 1 << 20

// shapeChecked refuses the answers of a worker that are not safe to decode.
func shapeChecked(call steps.Call) steps.Call {
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		answer, err := call(ctx, method, body)
		if err != nil || len(answer) == 0 {
			return answer, err
		}
		if err = workerwire.CheckShape(answer); err == nil && len(answer) > harmlessBytes {
			err = checkRecords(answer)
		}
		if err != nil {
			return nil, fmt.Errorf("decode the worker's answer to %s: %w", method, err)
		}
		return answer, nil
	}
}

// checkRecords checks the encoded events within a [steps.Answer] or a [steps.OperationsAnswer].
func checkRecords(answer []byte) error {
	var a struct{ Episode, Results, Decided []byte }
	if err := msgpack.Unmarshal(answer, &a); err != nil {
		return err
	}
	a.Episode = history.EpisodeRecord(a.Episode)
	records := [][]byte{a.Episode, a.Results, a.Decided}
	const carriedField = 4 // see [history.EncodeEpisode]; the decisions come first
	for r, field := pack.NewReader(a.Episode), 0; field <= carriedField && r.Next(); field++ {
		if field == 0 || field == carriedField {
			records = append(records, r.Binary())
		} else {
			r.Skip()
		}
	}
	for _, record := range records {
		if err := workerwire.CheckRecord(record); err != nil {
			return err
		}
	}
	return nil
}

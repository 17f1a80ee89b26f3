package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Answer is the answer to a request with an identity. It is remembered, so that a repeated
// request gets the same answer.
type Answer struct {
	// Code is the outcome. 0 is success. The leader defines the other numbers.
	Code      uint8
	Execution history.ExecutionID
	Started   bool
	// Purged is how many instances the request has purged.
	Purged int64
}

// SetAnswer remembers the answer to a request.
func SetAnswer(s Store, a Address, form KeyForm, request string, sent time.Time, answer Answer) {
	c := pack.NewRecord(48, pack.Count(3, answer.Purged > 0))
	answer.fields(c)
	s.Set(requestKey(a, TableAnswers, form, sent, request, 0), c.W.Bytes())
}

// ReadAnswer returns the answer to a request, or nil if none is remembered.
func ReadAnswer(r Reader, a Address, form KeyForm, request string, sent time.Time) (*Answer, error) {
	value, err := r.Get(requestKey(a, TableAnswers, form, sent, request, 0))
	if err != nil || value == nil {
		return nil, err
	}
	answer, err := decodeAnswer(value)
	if err != nil {
		return nil, fmt.Errorf("read answer to request %q: %w", request, err)
	}
	return answer, nil
}

func decodeAnswer(value []byte) (*Answer, error) {
	answer := &Answer{}
	c := pack.OpenRecord(value)
	answer.fields(c)
	return answer, c.Close()
}

func (x *Answer) fields(c *pack.Codec) {
	pack.Number(c, &x.Code)
	pack.Text(c, &x.Execution)
	c.Bool(&x.Started)
	pack.Number(c, &x.Purged) // written only if it is set
}

// ForgetAnswers deletes the answers to requests that were first sent before a time, except those of the
// last minute. The same entry must write a partition clock from which requests of that time are refused.
func ForgetAnswers(s Store, partition uint32, before time.Time) error {
	for _, old := range olderRequests(partition, TableAnswers, before) {
		if err := rows.DeleteAll(s, old[0], old[1]); err != nil {
			return err
		}
	}
	return nil
}

// HasAnswersByTime reports whether there are answers with keys of the form [ByTime].
func HasAnswersByTime(r Reader, partition uint32) (found bool, err error) {
	from, to := TableRange(partition, TableAnswers)
	err = r.Scan(append(from, 0x80), to, func([]byte, []byte) bool {
		found = true
		return false
	})
	return found, err
}

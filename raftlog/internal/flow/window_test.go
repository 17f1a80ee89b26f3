package flow

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// On a link with a round trip of 60 ms, the window keeps the link busy, and the queue short.
func TestWindowFitsTheLink(t *testing.T) {
	const requests, trip = 2000, 60 * time.Millisecond
	for _, c := range []struct {
		each, want time.Duration // for a request: on the link, and in all
		maxBytes   int
	}{
		{time.Millisecond, time.Millisecond, 1000},
		{40 * time.Millisecond, 40 * time.Millisecond, 1000},
		{0, trip / 4, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, began := Window{MaxRequests: 256, MaxBytes: c.maxBytes}, time.Now()
			free, longest, err := began, time.Duration(0), error(nil)
			for range requests {
				err = errors.Join(err, w.Send(1, func(done func(error)) {
					queued := max(time.Until(free), 0)
					free, longest = time.Now().Add(queued+c.each), max(longest, queued)
					time.AfterFunc(queued+c.each+trip, func() { done(nil) })
				}))
			}
			err = errors.Join(err, w.Wait())
			if took := time.Since(began) / requests; err != nil || took < c.want || took > c.want*5/4 || longest > 250*time.Millisecond {
				t.Errorf("%+v: %v a request, queued for up to %v; %v", c, took, longest, err)
			}
		})
	}
}

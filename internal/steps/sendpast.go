package steps

import (
	"context"
	"math/rand/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

const (
	// pieceBytes is the size at which a piece is sent. Its last page or decision may make it larger.
	pieceBytes = 1 << 20
	// maxPageBytes is the most of a page that one piece has. Pages are longer only with a payload that hosts of release
	// 0.6 never get.
	maxPageBytes = 60 << 20
	// keptBytes is what a kept decision counts besides its input.
	keptBytes = 256
)

// ReadError says that the leader could not read the past. Another host would not help.
type ReadError struct{ Err error }

func (e *ReadError) Error() string { return e.Err.Error() }
func (e *ReadError) Unwrap() error { return e.Err }

// sender sends the past of an execution. A short one travels in the request. Otherwise the request stays open
// while the pieces follow, so the host drops everything when that call ends.
type sender struct {
	ctx     context.Context // ends with the request
	cancel  context.CancelFunc
	call    Call
	method  string
	request *Request

	next   piece
	bytes  int   // of next
	events int32 // of next
	failed error // of the call with a piece

	ended  chan struct{} // nil until the request is sent; closed when answer and err are set
	answer Answer
	err    error
}

func askWithPast(ctx context.Context, call Call, method string, r *Request, past *contract.EpisodeRequest) (Answer, error) {
	if past.Episodes == 0 && past.Kept == nil {
		return ask[Answer](ctx, call, method, r)
	}
	s := &sender{call: call, method: method, request: r}
	s.ctx, s.cancel = context.WithCancel(ctx)
	defer s.cancel()
	err := s.read(past)
	s.next.Last = true
	switch {
	case s.ended == nil && err != nil:
		return Answer{}, &ReadError{err}
	case s.ended == nil:
		r.Past = &s.next
		return ask[Answer](ctx, call, method, r)
	case err == nil:
		err = s.flush()
	}
	return s.finish(err)
}

func (s *sender) read(past *contract.EpisodeRequest) error {
	if past.Episodes > 0 {
		err := past.Pages(s.ctx, func(page []history.Event) error {
			b := history.EncodeEvents(page)
			for ; len(b) > maxPageBytes; b = b[maxPageBytes/2:] {
				s.next.Head = b[:maxPageBytes/2]
				if err := s.flush(); err != nil {
					return err
				}
			}
			for _, e := range page {
				if e.Omitted > 0 {
					s.next.Omitted = append(s.next.Omitted, s.events, e.Omitted)
				}
				s.events++
			}
			s.next.Pages = append(s.next.Pages, b)
			return s.added(len(b))
		})
		if err != nil {
			return err
		}
	}
	if past.Kept == nil {
		return nil
	}
	kept, err := past.Kept(s.ctx)
	for i := 0; err == nil && i < len(kept); i++ {
		s.next.Kept = append(s.next.Kept, kept[i])
		err = s.added(keptBytes + len(kept[i].Input) + len(kept[i].Outcome))
	}
	return err
}

func (s *sender) added(bytes int) error {
	if s.bytes += bytes; s.bytes < pieceBytes {
		return nil
	}
	return s.flush()
}

// flush sends the next piece, and returns when the host has begun to replay it.
func (s *sender) flush() error {
	if s.ended == nil {
		s.request.Transfer, s.ended = rand.Uint64()|1, make(chan struct{})
		go func() {
			defer close(s.ended)
			defer s.cancel()
			s.answer, s.err = ask[Answer](s.ctx, s.call, s.method, s.request)
		}()
	}
	s.next.Transfer = s.request.Transfer
	_, s.failed = send(s.ctx, s.call, MethodPiece, &s.next)
	s.next, s.bytes, s.events = piece{Number: s.next.Number + 1}, 0, 0
	return s.failed
}

// finish waits for the end of the request. err is how the transfer has ended. The host may answer before it has all
// pieces, for example if its code does not fit.
func (s *sender) finish(err error) (Answer, error) {
	if err == nil || s.ctx.Err() != nil {
		<-s.ended
		return s.answer, s.err
	}
	s.cancel()
	<-s.ended
	if s.failed != nil {
		return Answer{}, s.failed
	}
	return Answer{}, &ReadError{err}
}

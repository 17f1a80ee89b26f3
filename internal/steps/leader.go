package steps

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// TooLongError says that an episode does not fit into a message.
type TooLongError struct {
	Bytes int
	// Carries is set if a leader might record it, because it continues as new with events that it has not received.
	Carries bool
}

func (e *TooLongError) Error() string {
	return fmt.Sprintf("one turn decided %d bytes; at most %d can be sent", e.Bytes, MaxAnswerBytes)
}

// Episode runs an episode on a host. from is the mark of the host's last answer for this execution; pass 0 unless
// the leader has recorded that turn, and no other since. The request's Sent must name only results of that host.
//
// Errors: those of the host's code and of call, *[ReadError], *[TooLongError].
func Episode(ctx context.Context, call Call, req *contract.EpisodeRequest, from Mark) (history.Episode, Mark, error) {
	if early := req.Early; early != nil {
		if early.Used = early.Foresees(req, uint64(from)); early.Used {
			episode, err := earlyEpisode(req)
			early.Used = err == nil
			return episode, Mark(early.Mark), err
		}
	}
	a, err := askForEpisode(ctx, call, req, from, req.Sent)
	if err == nil && a.LacksSent {
		a, err = askForEpisode(ctx, call, req, from, nil)
	}
	if err != nil {
		return history.Episode{}, 0, err
	}
	episode, err := decodeEpisode(a.Episode)
	return episode, a.Mark, err
}

func askForEpisode(ctx context.Context, call Call, req *contract.EpisodeRequest, from Mark, sent []contract.SentResult) (Answer, error) {
	r := requestOf(req, from)
	r.Arrived, r.Sent = history.EncodeEvents(withoutSent(req.Arrived, sent)), sent
	r.Fence, r.TooLarge, r.Level, r.Overrun, r.Guarded = req.Fence, req.TooLarge, req.FormatLevel, req.Overrun, req.Guarded
	return step(ctx, call, MethodEpisode, r, req)
}

func decodeEpisode(b []byte) (history.Episode, error) {
	episode, err := history.DecodeEpisode(b)
	if err == nil && episode.Worker != nil {
		return history.Episode{}, errors.New("the host has answered as a worker of the Durable Task protocol")
	}
	return episode, err
}

// Query runs a query on a host; see [Episode].
func Query(ctx context.Context, call Call, q *contract.Inquiry, from Mark) (contract.QueryAnswer, Mark, error) {
	r := requestOf(&q.Execution, from)
	r.Query, r.Input = q.Query, q.Input
	a, err := step(ctx, call, MethodQuery, r, &q.Execution)
	if err == nil && a.Query == nil {
		err = errors.New("the answer to a query is empty")
	}
	if err != nil {
		return contract.QueryAnswer{}, 0, err
	}
	return *a.Query, a.Mark, nil
}

// Forget tells a host that it need not keep some executions.
func Forget(ctx context.Context, call Call, keys []contract.ExecutionKey) error {
	_, err := send(ctx, call, MethodForget, forgetRequest{keys})
	return err
}

// Ping returns when the host has answered. It does so also while its code hangs.
func Ping(ctx context.Context, call Call) error {
	_, err := call(ctx, MethodPing, nil)
	return err
}

func requestOf(req *contract.EpisodeRequest, from Mark) *Request {
	return &Request{
		Key: req.Key, Name: req.Name, Version: req.Version, Episodes: req.Episodes, Mark: from, Rewound: req.Kept != nil,
		LetFail: req.LetFail, Untried: req.Untried, NeedsVersion: req.NeedsVersion, NeedsSetup: req.NeedsSetup, OnlyCheck: req.OnlyCheck, NewFields: req.NewFields,
	}
}

// step sends a request, with the past if the host needs that.
func step(ctx context.Context, call Call, method string, r *Request, past *contract.EpisodeRequest) (a Answer, err error) {
	if r.Mark != 0 {
		a, err = ask[Answer](ctx, call, method, r)
	}
	if err == nil && (r.Mark == 0 || a.Lacks) {
		r.Mark = 0
		a, err = askWithPast(ctx, call, method, r, past)
	}
	switch {
	case err != nil:
		return a, withReadReason(err)
	case a.Unbound != nil:
		return a, a.Unbound.err()
	case a.Lacks:
		return a, errors.New("the host asks for the history that it was sent")
	case a.Unfit != nil:
		u := a.Unfit
		return a, &history.NondeterminismError{EventIndex: u.EventIndex, Recorded: bounded(u.Recorded), Decided: bounded(u.Decided), Site: bounded(u.Site), OtherOrder: u.OtherOrder, Panic: bounded(u.Panic)}
	case a.TooLong > 0:
		return a, &TooLongError{a.TooLong, a.Carries}
	}
	return a, nil
}

package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/envelope"
)

// backend is what a guest's requests go to: a cluster, or the node of a test. It must be safe for concurrent use.
type backend interface {
	// client returns the client for a request that no attempt has sent.
	client() (*client.Client, error)
	// serve runs the code until ctx is done and its work has ended. One call runs at a time.
	serve(ctx context.Context, w serving) error
}

// serving is what [backend.serve] gets.
type serving struct {
	spec     workerSpec
	registry *reprise.Registry
	// connected must be called once when the code takes work. about may be nil.
	connected func(about json.RawMessage)
	// ping asks the guest's main loop for a sign of life, which comes in pongs. It may block.
	ping  func()
	pongs <-chan struct{}
}

// session answers the requests of a guest that has said hello. It is safe for concurrent use once it runs.
type session struct {
	guest   *guest
	backend backend
	codec   reprise.Codec
	log     *slog.Logger
	// handlers has a function for each request, by its name. It returns the body of the reply.
	handlers map[string]func(*request) (json.RawMessage, error)
	pongs    chan struct{}

	mu      sync.Mutex         // guards stopper
	stopper context.CancelFunc // of the worker; nil if none runs
}

func newSession(g *guest, b backend, codec reprise.Codec, log *slog.Logger) *session {
	g.keys, _ = envelope.Split(codec)
	s := &session{guest: g, backend: b, codec: codec, log: log, pongs: make(chan struct{}, 1)}
	g.wake = s.wake
	s.handlers = map[string]func(*request) (json.RawMessage, error){
		"serve": s.serve, "preflight": s.preflight,
		"start": withClient(startRun), "result": withClient(awaitResult), "status": withClient(readStatus),
		"raise": withClient(raiseEvent), "query": withClient(askQuery), "update": withClient(askUpdate),
		"signal": withClient(signalEntity), "call": withClient(callEntity), "state": withClient(readState),
		"read": withClient(readStream), "writeBlob": withClient(writeBlob), "readBlob": withClient(readBlob),
		"do": withClient(doOperation), "token": attemptToken,
	}
	return s
}

// run returns the first error of a pipe. stops may be nil.
func (s *session) run(stops <-chan os.Signal) error {
	go s.guest.route(s.dispatch)
	for {
		select {
		case err := <-s.guest.lost:
			return err
		case <-stops:
			s.stopWorker()
		}
	}
}

// dispatch gets the frames that belong to no open talk. Most others have crossed the end of theirs.
func (s *session) dispatch(f frame) {
	switch {
	case f.Op == "pong":
		chans.Signal(s.pongs)
	case f.Op != "request":
	case f.To >= 0:
		s.guest.lose(fmt.Errorf("its request %q has the number %d, which is not negative", f.Name, f.To))
	default:
		s.begin(f)
	}
}

// request is a call of the guest that the host has not answered yet.
type request struct {
	*talk
	session *session
	name    string
	params  json.RawMessage
	body    json.RawMessage
	ctx     context.Context // ends if the guest aborts the request
	cancel  context.CancelFunc
	attempt *attempt // that has sent it; nil: none
}

// begin runs in the goroutine that reads the frames, and so keeps their order.
func (s *session) begin(f frame) {
	r := &request{talk: s.guest.open(f.To), session: s, name: f.Name, params: f.Params, body: f.body}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.abort, f.request = r.cancel, r
	switch {
	case f.Invalid != "":
		go r.reply(nil, invalid(errors.New(f.Invalid)))
	case f.Name == "stop": // the reply to serve tells when the worker has stopped
		s.stopWorker()
		go r.reply(nil, nil)
	case f.Attempt != 0: // its message ID may depend on the heartbeats before it, so it waits for its turn
		if f.Attempt < 0 || !s.guest.find(f.Attempt).deliver(f) {
			go r.reply(nil, errAttemptOver)
		}
	case f.Name == "serve": // a stop may follow at once
		if s.claimWorker(r.cancel) {
			go r.answer()
		} else {
			go r.reply(nil, invalid(errors.New("this host serves already; stop its worker first")))
		}
	default:
		go r.answer()
	}
}

var errAttemptOver = api.Errorf(api.CodeStale, "the activity that makes this call has returned; wait for the call before it returns")

func (r *request) answer() {
	if handle := r.session.handlers[r.name]; handle != nil {
		r.reply(handle(r))
	} else {
		r.reply(nil, invalid(fmt.Errorf("the host knows no request %q", r.name)))
	}
}

func (r *request) reply(body json.RawMessage, err error) {
	r.cancel()
	r.close()
	f := callFailure(err)
	if ref := r.attempt.keep(err); ref != 0 {
		f.Ref = ref
	}
	r.send(frame{Op: "reply", Err: f, body: body})
}

// client returns that of the attempt, if the request has one.
func (r *request) client() (*client.Client, error) {
	if r.attempt != nil {
		return client.From(r.ctx), nil
	}
	return r.session.backend.client()
}

// exchangeOne sends a frame, and returns the guest's answer to it.
func (r *request) exchangeOne(f frame, answer string) (frame, error) {
	r.send(f)
	for {
		select {
		case <-r.ctx.Done():
			return frame{}, context.Cause(r.ctx)
		case <-r.ready:
		}
		switch got := r.take(); {
		case len(got) == 0:
		case len(got) > 1 || got[0].Op != answer:
			return frame{}, invalid(fmt.Errorf("the answer to %s must be one frame %s", f.Op, answer))
		default:
			return got[0], nil
		}
	}
}

// yield sends an item, and waits until the guest wants the next one.
func (r *request) yield(item []byte) error {
	_, err := r.exchangeOne(frame{Op: "item", body: item}, "next")
	return err
}

// invalid gives an error the code for a mistake of the caller.
func invalid(err error) error {
	return &api.Error{Code: api.CodeInvalid, Message: err.Error(), Err: err}
}

// callFailure is [failureOf] for the error of a request.
func callFailure(err error) *failure {
	f := failureOf(err)
	if f == nil {
		return nil
	}
	if ended, ok := errors.AsType[*client.EndedError](err); ok {
		f.Status = ended.Instance.Status.String()
		return f
	}
	if errors.Is(err, client.ErrExists) {
		f.Message = inGuestTerms.Replace(f.Message)
	}
	code := api.CodeOf(err)
	_, ofCode := errors.AsType[*reprise.RemoteError](err) // a query, an update or an operation has failed
	switch {
	case code != api.CodeInternal:
	case ofCode:
		code = api.CodeFailed
	case errors.Is(err, reprise.ErrCanceled): // the attempt has ended that made the call
		code = api.CodeCanceled
	case errors.Is(err, reprise.ErrTimeout):
		code = api.CodeTimeout
	case errors.Is(err, reprise.ErrTooLarge):
		code = api.CodeTooLarge
	case errors.Is(err, reprise.ErrNoBlob):
		code = api.CodeNotFound
	}
	if !ofCode || f.Code == "" {
		f.Code, f.Data, f.Ref = string(code), nil, refOfCall
	}
	f.Codes = append(f.Codes, string(code))
	return f
}

// inGuestTerms rewords the Go client's advice for an ID that is taken. A guest can replace only a completed run.
var inGuestTerms = strings.NewReplacer(
	"client.StartOnce", "the option once",
	"Client.Rewind", `"reprise rewind"`,
	"client.ReplaceExisting(history.Completed)", "the option replaceCompleted (in Python, replace_completed)",
	"client.ReplaceExisting(history.Canceled)", `"reprise start --replace Canceled"`,
	"client.ReplaceExisting(history.Terminated)", `"reprise start --replace Terminated"`,
	"client.ReplaceExisting", "replaceCompleted (in Python, replace_completed), once it has completed,",
)

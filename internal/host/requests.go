package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// withClient makes the handler of a request that calls the cluster.
func withClient[Params any](call func(*request, *client.Client, Params) (json.RawMessage, error)) func(*request) (json.RawMessage, error) {
	return func(r *request) (json.RawMessage, error) {
		var p Params
		if err := decodeStrictly(r.params, &p); err != nil {
			return nil, invalid(fmt.Errorf("read the options of %s: %w", r.name, err))
		}
		c, err := r.client()
		if err != nil {
			return nil, err
		}
		return call(r, c, p)
	}
}

// withMessageID passes an empty ID on, so that it is refused. It may come from a header that a webhook has left out.
func withMessageID(c *client.Client, id *string) *client.Client {
	if id == nil {
		return c
	}
	return c.WithMessageID(*id)
}

func timeOf(unixMilliseconds float64) time.Time { return time.UnixMilli(int64(unixMilliseconds)) }

type startParams struct {
	Name             string              `json:"name"`
	Version          string              `json:"version"`
	ID               *reprise.InstanceID `json:"id"`
	Once             bool                `json:"once"`
	At               float64             `json:"at"`
	Timeout          *span               `json:"timeout"`
	Tags             map[string]string   `json:"tags"`
	Queue            json.RawMessage     `json:"queue"` // a [queueSpec], or a name
	QueueKey         string              `json:"queueKey"`
	Priority         int                 `json:"priority"`
	ReplaceCompleted bool                `json:"replaceCompleted"`
	MessageID        *string             `json:"messageId"`
	Event            string              `json:"event"`
	Data             json.RawMessage     `json:"data"`
	Handle           bool                `json:"handle"`
}

func startRun(r *request, c *client.Client, p startParams) (json.RawMessage, error) {
	opts, err := p.options()
	if err != nil {
		return nil, invalid(fmt.Errorf("start %q: %w", p.Name, err))
	}
	var h client.Handle[json.RawMessage]
	c, d := withMessageID(c, p.MessageID), anyOrchestrator(p.Name).Version(p.Version)
	if p.Event == "" {
		h, err = client.Run(r.ctx, c, d, valueOfBody(r.body), opts...)
	} else {
		h, err = client.RunAndRaise(r.ctx, c, d, valueOfBody(r.body), reprise.NewEvent[any](p.Event), valueOfBody(p.Data), opts...)
	}
	if err != nil {
		return nil, err
	}
	if p.Handle {
		return json.Marshal(runParams{h.ID(), internalapi.RunOf(h.Client())})
	}
	return json.Marshal(h.ID())
}

func (p startParams) options() ([]client.StartOption, error) {
	opts := []client.StartOption{client.WithTags(p.Tags), client.WithPriority(p.Priority), client.WithTimeout(p.Timeout.get())}
	opts = appendIf(opts, p.At != 0, client.WithStartAt(timeOf(p.At)))
	switch {
	case p.Timeout != nil && p.Timeout.get() <= 0:
		return nil, fmt.Errorf("timeout of %v; it must be above 0", p.Timeout.get())
	case p.ID == nil && (p.Once || p.ReplaceCompleted):
		return nil, errors.New(`the options "once" and "replaceCompleted" need an ID`)
	case p.ID == nil:
	case p.Once:
		opts = append(opts, client.StartOnce(*p.ID))
	default:
		opts = append(opts, client.WithID(*p.ID))
	}
	opts = appendIf(opts, p.ReplaceCompleted, client.ReplaceExisting(history.Completed))
	var spec queueSpec
	switch {
	case isAbsent(p.Queue) && p.QueueKey != "":
		return nil, errKeyWithoutQueue
	case isAbsent(p.Queue):
		return opts, nil
	case json.Unmarshal(p.Queue, &spec.Name) == nil:
		return append(opts, client.InQueueNamed(spec.Name, p.QueueKey)), nil
	}
	if err := decodeStrictly(p.Queue, &spec); err != nil {
		return nil, fmt.Errorf("queue: %w", err)
	}
	q, err := spec.queue()
	return append(opts, client.InQueue(q, p.QueueKey)), err
}

type runParams struct {
	ID reprise.InstanceID `json:"id"`
	// Run is the first execution of the run that is meant; empty: whichever has the ID.
	Run string `json:"run"`
}

func (p runParams) only(c *client.Client) *client.Client {
	return internalapi.OnlyRun(c, p.Run).(*client.Client)
}

func awaitResult(r *request, c *client.Client, p runParams) (json.RawMessage, error) {
	return client.Attach(p.only(c), anyOrchestrator(""), p.ID).Result(r.ctx)
}

func readStatus(r *request, c *client.Client, p runParams) (json.RawMessage, error) {
	status, err := p.only(c).Decrypted().Status(r.ctx, p.ID)
	if err != nil {
		return nil, err
	}
	return api.Encode(status)
}

type messageParams struct {
	ID        reprise.InstanceID `json:"id"`
	Name      string             `json:"name"`
	MessageID *string            `json:"messageId"`
}

func raiseEvent(r *request, c *client.Client, p messageParams) (json.RawMessage, error) {
	return nil, client.Raise(r.ctx, withMessageID(c, p.MessageID), p.ID, reprise.NewEvent[any](p.Name), valueOfBody(r.body))
}

func askQuery(r *request, c *client.Client, p messageParams) (json.RawMessage, error) {
	return client.Query(r.ctx, c, p.ID, reprise.NewQuery[any, json.RawMessage](p.Name), valueOfBody(r.body))
}

func askUpdate(r *request, c *client.Client, p messageParams) (json.RawMessage, error) {
	return client.Update(r.ctx, withMessageID(c, p.MessageID), p.ID, reprise.NewUpdate[any, json.RawMessage](p.Name), valueOfBody(r.body))
}

type entityParams struct {
	Entity    string  `json:"entity"`
	Key       string  `json:"key"`
	Name      string  `json:"name"`
	At        float64 `json:"at"`
	MessageID *string `json:"messageId"`
}

func signalEntity(r *request, c *client.Client, p entityParams) (json.RawMessage, error) {
	entity, operation := anyOperation(p.Entity, p.Key, p.Name)
	opts := appendIf(nil, p.At != 0, client.WithSignalAt(timeOf(p.At)))
	return nil, client.Signal(r.ctx, withMessageID(c, p.MessageID), entity, operation, valueOfBody(r.body), opts...)
}

func callEntity(r *request, c *client.Client, p entityParams) (json.RawMessage, error) {
	if p.At != 0 {
		return nil, invalid(errors.New(`a call of an entity has no option "at"; send a signal`))
	}
	entity, operation := anyOperation(p.Entity, p.Key, p.Name)
	return client.CallEntity(r.ctx, withMessageID(c, p.MessageID), entity, operation, valueOfBody(r.body))
}

func readState(r *request, c *client.Client, p entityParams) (json.RawMessage, error) {
	entity, _ := anyOperation(p.Entity, p.Key, "")
	state, _, err := client.ReadEntity(r.ctx, c, entity)
	if isAbsent(state) {
		return nil, err
	}
	return state, err
}

type readParams struct {
	ID        reprise.InstanceID `json:"id"`
	Name      string             `json:"name"`
	After     client.Cursor      `json:"after"`
	FinalOnly bool               `json:"finalOnly"`
	NoWait    bool               `json:"noWait"`
}

type streamItem struct {
	Kind     string          `json:"kind"`
	Value    json.RawMessage `json:"value,omitempty"`
	Cursor   client.Cursor   `json:"cursor"`
	Task     int64           `json:"task"`
	Index    int64           `json:"index"`
	Activity string          `json:"activity,omitempty"`
}

func readStream(r *request, c *client.Client, p readParams) (json.RawMessage, error) {
	opts := appendIf([]client.ReadOption{client.After(p.After)}, p.FinalOnly, client.FinalOnly())
	for it, err := range client.Read(r.ctx, c, p.ID, reprise.NewStream[json.RawMessage](p.Name), appendIf(opts, p.NoWait, client.NoWait())...) {
		if err != nil {
			return nil, err
		}
		item := streamItem{"item", it.Value, it.Cursor, it.Task, it.Index, it.Activity}
		if it.Retract {
			item.Kind = "retract"
		}
		body, err := json.Marshal(item)
		if err == nil {
			err = r.yield(body)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func writeBlob(r *request, c *client.Client, _ struct{}) (json.RawMessage, error) {
	write := c.WriteBlob
	if r.attempt != nil { // the blob then goes with the attempt, if that fails
		write = reprise.WriteBlob
	}
	name, err := write(r.ctx, &upload{request: r})
	if err != nil {
		return nil, err
	}
	return json.Marshal(name)
}

// upload reads the content of a blob from the guest.
type upload struct {
	request *request
	rest    []byte
	ended   bool
}

// Read implements [io.Reader].
func (u *upload) Read(p []byte) (int, error) {
	if len(u.rest) == 0 && !u.ended {
		item, err := u.request.exchangeOne(frame{Op: "next"}, "item")
		if err != nil {
			return 0, err
		}
		if len(item.body) > history.MaxPayloadBytes { // it may be a [tooLargeValue]
			return 0, fmt.Errorf("%w: a piece of a blob has more than %d bytes", reprise.ErrTooLarge, history.MaxPayloadBytes)
		}
		u.rest, u.ended = item.body, item.body == nil
	}
	if u.ended {
		return 0, io.EOF
	}
	n := copy(p, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}

type nameParams struct {
	Name string `json:"name"`
}

const blobItemBytes = 256 << 10

func readBlob(r *request, c *client.Client, p nameParams) (json.RawMessage, error) {
	content, err := c.OpenBlob(r.ctx, reprise.Blob(p.Name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = content.Close() }() // it has only been read
	for piece := make([]byte, blobItemBytes); ; {
		n, err := content.Read(piece)
		if n > 0 {
			if err := r.yield(piece[:n]); err != nil {
				return nil, err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
}

func doOperation(r *request, c *client.Client, p nameParams) (json.RawMessage, error) {
	op := api.Lookup(p.Name)
	if op == nil {
		return nil, api.Errorf(api.CodeNoRoute, "there is no operation %q", p.Name)
	}
	params, err := op.DecodeRequest(r.body)
	if err != nil {
		return nil, err
	}
	answer, err := client.Do(r.ctx, c.Decrypted(), api.Op[any, any]{Operation: op}, params)
	if err != nil {
		return nil, err
	}
	return api.Encode(answer)
}

package reprise

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
)

// Page is what the activity that lists the items of a [Batch] returns.
type Page[Item, Cursor any] struct {
	// Items may be empty on any page.
	Items []Item `json:"items,omitempty"`
	// Next is the input for the next page. Its zero value ends the list.
	Next Cursor `json:"next,omitzero"`
}

// Batch runs each for every item of a list of any size, with at most limit items at a time, and waits for all.
//
//	report, err := reprise.Batch(o, ListPages, Index, reprise.Limit(200), reprise.Tolerate(100))
//
// The activity list returns the items page by page. It first gets the zero value, or the cursor of [From]. each is an
// activity or an orchestrator. Its results are not returned, so let it store what you need.
//
// After more failed items than [Tolerate] allows, the batch takes up no further ones. It waits for those that it has, and
// returns a *[BatchError]. "reprise batch retry" runs the failed items again, with their old idempotency keys, and goes
// on with the list. It also repairs failures that were tolerated.
//
// An activity whose retries have no end is set aside after three attempts, and gets further ones after the other items.
//
// For the orchestrator, the batch is one sub-orchestration. Except for their time limits, it keeps the options that the
// activities have now, which must not include [RetryWith]. The codec must store JSON, as the default one and package encryption do.
func Batch[Cursor, Item any](o *Orchestration, list Activity[Cursor, Page[Item, Cursor]], each ItemStep[Item], limit Limit, opts ...BatchOption) (BatchReport, error) {
	options := batchOptions{limit: limit, from: *new(Cursor)}
	for _, opt := range opts {
		opt(&options)
	}
	return runBatch(o, list.plain, each.forItems(nil), reflect.TypeFor[Cursor](), reflect.TypeFor[Item](), options)
}

// ItemStep is an [Activity] or an [Orchestrator] whose input is an item of a [Batch].
type ItemStep[Item any] interface{ forItems(*Item) storable }

func (a Activity[In, Out]) forItems(*In) storable     { return a.plain }
func (d Orchestrator[In, Out]) forItems(*In) storable { return d.plain }

// BatchOption changes a [Batch]: [Tolerate], [From].
type BatchOption func(*batchOptions)

type batchOptions struct {
	limit    Limit
	tolerate int64
	from     any
}

// Tolerate lets a [Batch] succeed although up to n items have failed. The default is 0.
func Tolerate(n int) BatchOption { return func(s *batchOptions) { s.tolerate = int64(n) } }

// From sets the input for the first page of a [Batch]. So it also says what to list.
func From(cursor any) BatchOption { return func(s *batchOptions) { s.from = cursor } }

// BatchReport counts the items of a [Batch].
type BatchReport struct {
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
}

// BatchError says that too many items of a [Batch] have failed, or that it could not list all.
type BatchError struct {
	BatchReport
	// Stopped is true if the list has further items, or may have.
	Stopped bool `json:"stopped,omitempty"`
	// Cause is the text of the error of the listing, or else that of one item.
	Cause string `json:"cause"`
}

// Error implements error.
func (e *BatchError) Error() string {
	state := "has ended"
	if e.Stopped {
		state = "has stopped"
	}
	return fmt.Sprintf("the batch %s with %d items done and %d failed; %s", state, e.Done, e.Failed, e.Cause)
}

// ErrorCode implements [CodedError].
func (*BatchError) ErrorCode() string { return "reprise.batch" }

func (Page[Item, Cursor]) isPage() {}

// bindBatches binds the batches whose items an activity lists, if it returns a [Page]. So they run in the programs that
// have the codec of their items. Call it with mu held.
func (a *activity) bindBatches(r *Registry, out reflect.Type) {
	if r.timeLimits[a.name] = a.options.timeLimits(); out.Implements(reflect.TypeFor[interface{ isPage() }]()) {
		batch, part := batchOf(a.name).plain, partOf(a.name).plain
		r.builtIn[batch.name], r.builtIn[part.name] = batch.program(r, functionOf(runBatchExecution)), part.program(r, functionOf(runPart))
	}
}

func runBatch(o *Orchestration, list, each storable, cursor, item reflect.Type, options batchOptions) (BatchReport, error) {
	s, err := newBatchState(o, list, each, cursor, item, options)
	if err != nil {
		return BatchReport{}, fmt.Errorf("start a batch: %w", err)
	}
	var opts []ChildOption
	if s.Lister.hasRates(o.registry) || s.Step.hasRates(o.registry) { // later releases may declare others
		opts = append(opts, ChildTags(map[string]string{history.RatesTag: o.h.Now().UTC().Format(time.RFC3339Nano)}))
	}
	report, err := batchOf(s.Lister.Name).Call(o, s, opts...)
	if failed, ok := errors.AsType[*BatchError](err); ok {
		// The batch has failed in any case, so that retention keeps it and a rewind finds it. This code decides what that
		// means, so a release that tolerates more can finish a run whose items cannot be repaired.
		if report = failed.BatchReport; !failed.Stopped && failed.Failed <= options.tolerate && !errors.Is(err, ErrCanceled) {
			err = nil
		}
	}
	return report, err
}

func newBatchState(o *Orchestration, list, each storable, cursor, item reflect.Type, options batchOptions) (s batchState, err error) {
	switch given, raw := reflect.TypeOf(options.from), reflect.TypeFor[Raw](); {
	case options.limit < 1:
		return s, fmt.Errorf("the limit is %d; it must be at least 1", options.limit)
	case options.tolerate < 0:
		return s, fmt.Errorf("it is to tolerate %d failures; that must be at least 0", options.tolerate)
	case given != nil && !given.AssignableTo(cursor):
		return s, fmt.Errorf("the cursor of From has the type %v, but the activity that lists the items takes %v", given, cursor)
	case cursor == raw || item == raw:
		return s, errors.New("its items and cursors cannot be Raw; use json.RawMessage")
	case !storesJSON(o):
		return s, errors.New("the codec does not store JSON, so the pages cannot be divided; use Map in sub-orchestrations")
	}
	first, cursorErr := EncodePayload(JSON, "first cursor", options.from)
	lister, listErr := list.stored(o)
	step, stepErr := each.stored(o)
	return batchState{
		Progress: batches.Progress{Item: step.Name, Child: step.Task == nil, Limit: int(options.limit), Tolerate: options.tolerate},
		Lister:   lister, Step: step, FirstCursor: json.RawMessage(first), Cursor: json.RawMessage(first),
	}, errors.Join(cursorErr, listErr, stepErr, checkName(partOf(lister.Name).Name()))
}

// storesJSON reports whether a value can pass through the codec as a [json.RawMessage]. The code of a batch does not have
// the types of its items.
func storesJSON(o *Orchestration) bool {
	if !isCustom(o.codec) {
		return true
	}
	p, err := EncodePayload(o.codec, "sample", json.RawMessage("[1]"))
	if err != nil {
		return false
	}
	sample, err := DecodePayload[[]int](o.codec, "sample", p)
	return err == nil && len(sample) == 1 && sample[0] == 1
}

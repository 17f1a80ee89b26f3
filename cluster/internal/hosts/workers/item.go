package workers

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
)

// item is a work item on its way to a worker. Unless it is an activity, it is encoded once, on the node that
// makes it.
type item struct {
	Work history.Work
	// Request is the encoded request of the item's kind. Past are the past events of an OrchestratorRequest, as
	// its fields. Protobuf allows to append them.
	Request []byte
	Past    []byte `msgpack:",omitempty"`
	// Position is what is needed to check the answer.
	Position position
	// Epoch is that of the leader, and Number grows with the episodes that it asks for.
	Epoch      uint64
	Number     uint64 `msgpack:",omitempty"`
	TaskID     int32  `msgpack:",omitempty"` // of an activity, as its worker knows it
	Operations int    `msgpack:",omitempty"` // of an entity
	// Partition is that of an entity, and Digest identifies its operations; see [digestOf].
	Partition uint32 `msgpack:",omitempty"`
	Digest    uint64 `msgpack:",omitempty"`

	// activity stands in for Request. It is encoded when it leaves, because that may take long.
	activity *contract.ActivityTask
	// cleansUp is set once the code is told of a cancellation. It is not sent.
	cleansUp bool
	// run is what the warden is told if a worker ends with the item. It does not travel.
	run suspects.Run
	// mayPark is set for an episode with a history, unless an operator lets it fail. It is not sent.
	mayPark bool
	// checksEnd is set if an empty answer could leave the run stuck; see lostends.go. It is not sent.
	checksEnd bool
}

// reply says what became of an item. At most one of answer, failure, Refusal and Limit is set; none if the item
// was withdrawn.
type reply struct {
	answer proto.Message
	// episode is what the answer for an orchestrator means. It does not travel between nodes.
	episode history.Episode
	// lostEnd is set if the episode is empty because the code lacks recorded steps. Likewise.
	lostEnd bool
	// failure says why an activity could not be sent.
	failure *history.Failure
	// returned is set if the worker still has a withdrawn item. It is closed when the worker answers or is given up.
	returned <-chan struct{}
	// Encoded is the answer on its way between nodes.
	Encoded []byte `msgpack:",omitempty"`
	// Refusal says why the worker has not done it.
	Refusal string `msgpack:",omitempty"`
	// Why is the same as data. It is set with Refusal.
	Why *reason.Reason `msgpack:",omitempty"`
	// Gone is set with a refusal if the worker may have been running the item when it went away.
	Gone bool `msgpack:",omitempty"`
	// Limit is the size in bytes that the item exceeds.
	Limit int `msgpack:",omitempty"`
}

func refusedFor(why reason.Reason) reply { return reply{Refusal: why.Text(), Why: &why} }

// refusedBy returns the reply for a worker that has done something else than answer.
func refusedBy(worker, what string) reply {
	return reply{Refusal: reason.WorkerRefused.Text(worker + " " + what), Why: new(reason.WorkerRefused.With(worker))}
}

// asLeft marks a result of [refusedBy] as that of a worker that is gone, and has nothing against the instance.
func (r reply) asLeft() reply {
	r.Why = new(reason.WorkerLeft.With(r.Why.Subject))
	return r
}

// err returns the error that parks an instance after a refusal.
func (r reply) err() error { return r.Why.Mark(noWorkerError(r.Refusal)) }

// Numbers of fields in the protocol.
const (
	tokenField      protowire.Number = 10 // of WorkItem
	pastEventsField protowire.Number = 3  // of OrchestratorRequest
	newEventsField  protowire.Number = 4  // likewise
	streamingField  protowire.Number = 6  // likewise
)

// requestFields are the fields of WorkItem.
var requestFields = [...]protowire.Number{history.OrchestratorWork: 1, history.ActivityWork: 2, history.EntityWork: 5}

const (
	// streamBytes is the size of an item above which a worker fetches the history, if it can.
	streamBytes = 2 << 20
	// envelopeBytes is more than what a WorkItem has besides its request.
	envelopeBytes = 512
)

func (it *item) bytes() int { return len(it.Request) + len(it.Past) + envelopeBytes }

// streamedTo reports whether a worker fetches the past events by itself.
func (it *item) streamedTo(l *link) bool {
	return l.streams && len(it.Past) > 0 && it.bytes() > min(streamBytes, l.itemBytes)
}

// fits reports whether a worker can receive the item. A message that is too large would end its stream.
func (it *item) fits(l *link) bool {
	if it.streamedTo(l) {
		return max(len(it.Request), it.Position.LargestEvent)+envelopeBytes <= l.itemBytes
	}
	return it.bytes() <= l.itemBytes
}

// messageFor returns the item as a worker gets it.
func (it *item) messageFor(l *link, token string) (*durabletask.WorkItem, error) {
	if it.Work.Kind == history.EntityWork && l.entitiesV1 {
		v1, err := entityRequestV1(it.Request)
		return &durabletask.WorkItem{CompletionToken: token, Request: &durabletask.WorkItem_EntityRequest{EntityRequest: v1}}, err
	}
	rest := it.Past
	if it.streamedTo(l) {
		rest = protowire.AppendVarint(protowire.AppendTag(nil, streamingField, protowire.VarintType), 1)
	}
	return workItem(it.Work.Kind, token, it.Request, rest), nil
}

// workItem returns a message whose request consists of two encoded parts.
func workItem(kind history.WorkKind, token string, request, rest []byte) *durabletask.WorkItem {
	const framingBytes = 16 // two tags and two lengths
	e := encoder{make([]byte, 0, framingBytes+len(token)+len(request)+len(rest))}
	e.text(tokenField, token)
	e.joined(requestFields[kind], request, rest)
	m := &durabletask.WorkItem{}
	m.ProtoReflect().SetUnknown(e.data) // the server's codec sends this without a copy, because no field is set
	return m
}

// decodeAnswer decodes what a worker has answered to an item of some kind.
func decodeAnswer(kind history.WorkKind, data []byte) (m proto.Message, err error) {
	switch kind {
	case history.OrchestratorWork:
		m = &durabletask.OrchestratorResponse{}
	case history.ActivityWork:
		m = &durabletask.ActivityResponse{}
	default:
		m = &durabletask.EntityBatchResult{}
	}
	if err := proto.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("decode the answer of a worker: %w", err)
	}
	return m, nil
}

// tooLarge is the failure for something that no worker can receive. advice says what to do.
func tooLarge(what string, bytes, limit int, advice string) *history.Failure {
	if limit < maxItemBytes {
		advice += "; or raise the worker's gRPC receive limit, and state it in the header reprise-max-item-bytes"
	}
	return &history.Failure{
		Type: history.FailureTooLarge, NonRetriable: true,
		Message: fmt.Sprintf("%s has %d bytes, but the worker receives at most %d; %s", what, bytes, limit, advice),
	}
}

// notText is the failure for a payload that is not UTF-8. It would end the stream of a worker.
func notText(what string, p history.Payload) *history.Failure {
	problem := " is not UTF-8, and workers take only text; encode it as JSON"
	if p.Encrypted() {
		problem = " is encrypted, and workers have no key; send it without the payload key, or from Go as reprise.Raw"
	}
	return &history.Failure{Type: "not-text", NonRetriable: true, Message: what + problem}
}

package reprise

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/fields"
)

// Code does not drop a field of an event or an update that another release declares. Nodes know
// the releases, and name those fields with each turn.

// declaredMessages belongs to the process, because no registry hears of a message before a run waits for it.
var declaredMessages fields.Catalog

// declareMessage returns what errors call the message.
func declareMessage(kind, name string, t reflect.Type) (what string) {
	what = fmt.Sprintf("%s %q", kind, name)
	declaredMessages.Add(messageKey(what), t)
	return what
}

// messageKey is the same for all spellings of a name.
func messageKey(what string) string { return strings.ToLower(what) }

// messageLoss is [fieldCheck.loss] for a message that the code reads as a t.
func (o *Orchestration) messageLoss(what string, data history.Payload, t reflect.Type) error {
	all := o.h.CodecLog().NewFields
	if all == nil || o.hasOldRules() {
		return nil
	}
	check := newFieldCheck(o.registry, t, what)
	if check == nil {
		return nil
	}
	if check.only = all.Of(messageKey(what), o.h.Quiet()); len(check.only) == 0 {
		return nil
	}
	value := reflect.New(t).Interface()
	err := recovered(func() error { return decodePayload(check.codec, what, data, value) })
	if err == nil {
		_, err = check.loss(data, valueAt(value), fields.NonEmpty)
	} else if !codecs.IsTransient(err) {
		return nil // the code gets that error when it decodes the message
	}
	return errors.Unwrap(err)
}

// parkAtLoss does not return if the orchestrator would drop a field of a message.
func (o *Orchestration) parkAtLoss(what string, data history.Payload, t reflect.Type) {
	if err := o.messageLoss(what, data, t); err != nil {
		codecs.Of(o.codec).Park("read the "+what, err)
	}
}

// refuseLoss refuses the updates of which a t would drop a field. They count as unhandled, so another release may take
// them, and their message IDs stay free.
func (u update) refuseLoss(o *Orchestration, t reflect.Type) {
	if o.hasOldRules() {
		return
	}
	o.h.ScreenUpdates(u.name, func(input history.Payload) (history.Payload, *history.Failure) {
		err := o.messageLoss(u.what(), input, t)
		if !dropsField(err) {
			return nil, nil
		}
		text := "the release of this run does not take the " + u.what() + ", because " + err.Error() + "; send it again when the run has a release that knows the field"
		return nil, &history.Failure{Type: history.FailureNoHandler, Message: text}
	})
}

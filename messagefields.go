package reprise

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/reason"
)

// An event or an update that does not [fit] goes back to its sender, or is skipped, and the history says so. But code does
// not drop a field that another release declares: then the run waits for that. Nodes know the releases, and name those
// fields with each turn. Nor does a replay drop a field that the first reading has kept, of a message or of a result.

// decoded is a message with a pointer to its value.
type decoded struct {
	data  history.Payload
	value any
}

// screened is the caller of a handler whose input [Orchestration.refusesMisfit] has seen.
type screened struct{ wholeValues bool }

// tryMessage decodes a message as a t, unseen by the code. what names the value in errors.
func (o *Orchestration) tryMessage(m internalapi.Message, what string, data history.Payload, t reflect.Type) (value any, err error) {
	c := codecs.Unseen(o.codec)
	value = reflect.New(t).Interface()
	err = decodeError(what, value, errCodecExits)
	guard.Run(func() { err = decodeMessage(c, what, data, value) }, func(v any) {
		err = decodeError(what, value, errors.New("panic: "+guard.Text(v)))
	})
	if codecs.IsTransient(err) {
		c.ParkLater("decode the "+what, errors.Unwrap(err))
	}
	if err == nil && o.fits != nil {
		if _, misfit := o.fits(m, value); misfit != nil {
			err = &PayloadError{what, misfit}
		}
	}
	return value, err
}

var errCodecExits = errors.New("the codec called runtime.Goexit")

// skipMisfits makes the future of a message skip what does not fit a t. part begins the name of the value in errors.
func (f *future) skipMisfits(m internalapi.Message, part string, t reflect.Type) {
	o, cancel := f.o, f.cancel
	o.h.Inbox().SetFilter(f.arrival, engine.Filter{
		Check: func(data history.Payload) *history.Failure {
			if t == reflect.TypeFor[None]() || t == reflect.TypeFor[Raw]() {
				return nil
			}
			value, err := o.tryMessage(m, part+f.what, data, t)
			switch {
			case err == nil && o.h.Rules().HasWholeValues() && !isCustom(o.codec): // the log must see the calls of another codec
				f.fitting = &decoded{data, value}
			case (dropsField(err) || err != nil && o.isHosted()) && o.messageLoss(f.what, data, t, fields.NonNull) != nil:
				return nil // the run waits for the release that knows the field
			}
			return FailureOf(o.codec, err)
		},
		Reopen: func() bool {
			if f.queued || o.scope.err != nil {
				return false
			}
			f.done, f.result, f.value, f.cancel = false, nil, nil, cancel
			return true
		},
	})
}

// readMessage decodes the message that the code has taken. If that does not fit, either a release has changed its type,
// or the history is from a time when the code got such messages.
func (f *future) readMessage(what string, into any) error {
	o, target := f.o, reflect.ValueOf(into).Elem()
	o.parkAtLoss(f.what, f.result, target.Type())
	if d := f.fitting; d != nil && bytes.Equal(d.data, f.result) {
		f.fitting = nil
		target.Set(reflect.ValueOf(d.value).Elem())
		return nil
	}
	if !o.h.Rules().HasWholeValues() || !o.h.MayDecide() {
		return decodePayload(o.codec, what, f.result, into)
	}
	o.parkAt(what, decodeMessage(o.codec, what, f.result, into))
	return nil
}

// refusesMisfit is called before the handler of an update. It reports whether it has refused the update.
func (o *Orchestration) refusesMisfit(u *engine.Update, what string, t reflect.Type) bool {
	o.parkAtLoss(what, u.Input, t)
	if o.hasOldRules() || o.h.Quiet() && !o.h.Rules().HasWholeValues() {
		return false
	}
	_, err := o.tryMessage(internalapi.Message{Kind: "update", Name: u.Name}, "input of "+what, u.Input, t)
	if err != nil && o.h.Quiet() {
		o.parkAt("input of "+what, err)
	} else if err != nil {
		o.h.Updates().RefuseUpdate(u, FailureOf(o.codec, NonRetryable(err)))
	}
	return err != nil
}

// declaredMessages belongs to the process, because no registry hears of a message before a run waits for it.
var declaredMessages fields.Catalog

// declareMessage returns what errors call the message.
func declareMessage(kind, name string, t reflect.Type) (what string) {
	what = messageWhat(internalapi.Message{Kind: kind, Name: name})
	declaredMessages.Add(messageKey(what), t)
	return what
}

func messageWhat(m internalapi.Message) string { return fmt.Sprintf("%s %q", m.Kind, m.Name) }

// messageKey is the same for all spellings of a name.
func messageKey(what string) string { return strings.ToLower(what) }

// messageLoss is [fieldCheck.loss] for a message that the code reads as a t.
func (o *Orchestration) messageLoss(what string, data history.Payload, t reflect.Type, rule fields.Rule) error {
	all := o.h.CodecLog().NewFields
	if all == nil || o.hasOldRules() {
		return nil
	}
	paths := all.Of(messageKey(what), o.h.Quiet())
	if len(paths) == 0 {
		return nil
	}
	if o.isHosted() {
		dropped, _ := o.droppedByGuest(what, data)
		for _, d := range dropped {
			if name, found := d.Among(paths, o.lossRule()); found {
				return unknownField(name, "")
			}
		}
		return nil
	}
	check := newFieldCheck(o.registry, t, what)
	if check == nil {
		return nil
	}
	check.only = paths
	value := reflect.New(t).Interface()
	err := recovered(func() error { return decodePayload(check.codec, what, data, value) })
	if err == nil {
		_, err = check.loss(data, valueAt(value), rule)
	} else if !codecs.IsTransient(err) {
		return nil // the code gets that error when it decodes the message
	}
	return errors.Unwrap(err)
}

// lossRule says which values the code must not drop. In other languages, a default may be true, or any number.
func (o *Orchestration) lossRule() fields.Rule {
	if o.isHosted() {
		return fields.NonNull
	}
	return fields.NonEmpty
}

// parkAtLoss does not return if the orchestrator would drop a field of a message.
func (o *Orchestration) parkAtLoss(what string, data history.Payload, t reflect.Type) {
	err := o.messageLoss(what, data, t, fields.NonEmpty)
	if (err == nil || o.h.Quiet()) && o.notesDropped() { // this reason comes first, because withdrawing a release does not end it
		err = cmp.Or(o.lossSinceFirstReading(messageKey(what), o.droppedFields(what, data, t)), err)
	}
	if err != nil {
		codecs.Of(o.codec).Park("read the "+what, err)
	}
}

// parkAtLossInResult does not return if a replay drops a field of the result that the first reading has kept.
func (f *future) parkAtLossInResult(dropped []fields.Dropped) {
	if len(dropped) == 0 || belongsToReprise(f.what) {
		return
	}
	if f.o.h.Quiet() { // code without a type for the result ignores it
		dropped = slices.DeleteFunc(dropped, func(d fields.Dropped) bool { return d.Path == "" })
	}
	step, _, _ := strings.Cut(f.what, `" `) // without the ID of an entity, so that a run notes a field only once
	if err := f.o.lossSinceFirstReading(messageKey(step), dropped); err != nil {
		codecs.Of(f.o.codec).Park("read the output of "+f.what, err)
	}
}

// notesDropped reports whether the history says which fields the first readings have dropped.
func (o *Orchestration) notesDropped() bool {
	return o.h.Rules().HasWholeValues() && o.h.MayDecide() && !isCustom(o.codec)
}

// lossSinceFirstReading notes the fields that the code drops from a new value. In a replay, it returns an error for any other.
func (o *Orchestration) lossSinceFirstReading(key string, dropped []fields.Dropped) error {
	if len(dropped) == 0 {
		return nil
	}
	slices.SortFunc(dropped, func(a, b fields.Dropped) int { return strings.Compare(a.Path, b.Path) })
	log := o.h.CodecLog()
	var paths []string
	for _, d := range dropped {
		if !o.h.Quiet() {
			paths = append(paths, d.Path)
		} else if d.Counts(o.lossRule()) && !log.WasDropped(key, d.Path) {
			err := unknownField(d.Name, "")
			return codecs.ReasonOf(err).Mark(reason.AlreadyRead(err))
		}
	}
	log.NoteDropped(key, paths)
	return nil
}

// droppedFields returns what the code drops of a message or a result in JSON; nothing if that does not fit.
func (o *Orchestration) droppedFields(what string, data history.Payload, t reflect.Type) []fields.Dropped {
	switch {
	case len(data) == 0:
		return nil
	case o.isHosted():
		if dropped, fits := o.droppedByGuest(what, data); fits {
			return dropped
		}
		return nil
	}
	data = plainOf(o.codec, data)
	switch {
	case t == reflect.TypeFor[None]() && bytes.ContainsRune(data, '{'):
		return []fields.Dropped{{}} // a later release may give the value a type
	case !fields.In(t) || !fields.PlanOf(t).Scan(data).MayDrop:
		return nil
	}
	check, value := newFieldCheck(o.registry, t, what), reflect.New(t).Interface()
	if check == nil || recovered(func() error { return decodePayload(JSON, what, data, value) }) != nil {
		return nil
	}
	trip, _ := roundTrip(JSON, what, data, valueAt(value)) // it has no error that decoding lacks
	return trip.Dropped(check.declared)
}

// droppedByGuest asks code in another language what it drops of a message.
func (o *Orchestration) droppedByGuest(what string, data history.Payload) (dropped []fields.Dropped, fits bool) {
	plain := json.RawMessage(plainOf(o.codec, data))
	if !bytes.ContainsRune(plain, '{') || !json.Valid(plain) {
		return nil, false
	}
	kind, quoted, _ := strings.Cut(what, " ")
	name, _ := strconv.Unquote(quoted) // see [messageWhat]
	all, misfit := o.fits(internalapi.Message{Kind: kind, Name: name}, &plain)
	return droppedAt(plain, all), misfit == nil
}

// droppedAt returns the parts of a JSON value to which the keys and indexes from a guest lead.
func droppedAt(plain []byte, all [][]any) (dropped []fields.Dropped) {
	var payload any
	if len(all) > 0 {
		_ = json.Unmarshal(plain, &payload) // it only leaves out a number that is too large
	}
	for _, steps := range all {
		dropped = append(dropped, fields.DroppedAt(payload, steps))
	}
	return dropped
}

// refuseLoss refuses the updates of which a t would drop a field. They count as unhandled, so another release may take
// them, and their message IDs stay free.
func (u update) refuseLoss(o *Orchestration, t reflect.Type) {
	if o.hasOldRules() {
		return
	}
	o.h.Updates().ScreenUpdates(u.name, func(input history.Payload) (history.Payload, *history.Failure) {
		err := o.messageLoss(u.what(), input, t, fields.NonEmpty)
		if !dropsField(err) {
			return nil, nil
		}
		text := "the release of this run does not take the " + u.what() + ", because " + err.Error() + "; send it again when the run has a release that knows the field"
		return nil, &history.Failure{Type: history.FailureNoHandler, Message: text}
	})
}

package reprise

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/reason"
)

// A value reaches code whole, or not at all. [fit] decides that for what was decoded, and [checkEncoded] for what was
// encoded. What follows depends on who can repair it: a stored value waits for other code, and a message goes back.

var (
	errNoValue = errors.New("there is no value; only None, a pointer or an interface can do without one")
	errNull    = errors.New("the value is null; use a pointer if it may be")
	errNotUTF8 = errors.New("a text is not UTF-8")
)

// customStatus names that value in errors.
const customStatus = "custom status"

// fit returns a *[PayloadError] unless the value to which into points stands for the payload from which it was decoded.
//
// With a check, the value is passed on or stored again, so it must lose no field that counts by the rule. Without one, the
// payload may have extra fields, and may lack some, but not both. In any case, some field of an object that has any must reach its struct.
func fit(c Codec, what string, p history.Payload, into any, check *fieldCheck, rule fields.Rule) (err error) {
	switch into.(type) {
	case *None, *Raw, *Outcome:
		_, err = check.loss(p, None{}, rule) // of these, only None has a check
		return err
	}
	v, custom := reflect.ValueOf(into).Elem(), isCustom(c)
	plan, plain := fields.PlanOf(v.Type()), p
	if !custom {
		plain = plainOf(c, p)
	}
	found := fields.Findings{MayDrop: true}
	switch {
	case p == nil || len(plain) == 0 && !custom: // some SDKs send an empty payload for no value
		if k := v.Kind(); k == reflect.Pointer || k == reflect.Interface || v.Type().Size() == 0 || v.Type() == reflect.TypeFor[json.RawMessage]() {
			return nil
		}
		return decodeError(what, into, errNoValue)
	case custom:
	case string(bytes.TrimSpace(plain)) == "null":
		if again, _ := json.Marshal(into); string(again) != "null" { // without an encoding, it is not null either
			return decodeError(what, into, errNull)
		}
		return nil
	default:
		found = plan.Scan(plain)
	}
	switch {
	case check != nil && found.MayDrop && len(p) > 0:
		_, err = check.lossInTrip(p, v.Interface(), rule)
	case check == nil && found.Unknown != "":
		err = decodeError(what, into, unknownField(found.Unknown, found.Missing))
	case check == nil && custom && plan.MayLack(v):
		var renamed bool
		if renamed, err = fieldCheckOf(c, v.Type(), what).lossInTrip(p, v.Interface(), fields.NonEmpty); !renamed && dropsField(err) {
			err = nil
		}
	}
	switch {
	case err != nil:
		return err
	case found.Stray != "":
		return &PayloadError{what, strayField{unknownField(found.Stray, plan.MissingBeside(plain, found.Stray))}}
	case found.Gap != "":
		return decodeError(what, into, errors.New(found.Gap))
	case found.BadText:
		return decodeError(what, into, errNotUTF8)
	}
	return nil
}

// strayField is the error for [fields.Findings].Stray. Unlike other unknown fields, older histories may have it.
type strayField struct{ error }

func (e strayField) Unwrap() error { return e.error }

// decodeWhole decodes a payload that must [fit].
func decodeWhole(c Codec, what string, p history.Payload, into any, check *fieldCheck) error {
	c = decryptingOnce(c)
	if err := decodePayload(c, what, p, into); err != nil {
		return err
	}
	return fit(c, what, p, into, check, fields.NonEmpty)
}

// decodeMessage is decodeWhole for an event or an update. There, an empty object is another way to send no data.
func decodeMessage(c Codec, what string, p history.Payload, into any) error {
	if err := decodeWhole(c, what, p, into, nil); err != nil || isCustom(c) {
		return orEmptyObject(what, into, err)
	}
	if field := fields.PlanOf(reflect.TypeOf(into).Elem()).MissingInEmpty(plainOf(c, p)); field != "" {
		return decodeError(what, into, fmt.Errorf("it is empty; use omitzero if the field %q may be missing", field))
	}
	return nil
}

// orEmptyObject takes the error of [decodeWhole] for a message. One without data counts as {} if that fits.
func orEmptyObject(what string, into any, err error) error {
	if errors.Is(err, errNoValue) && decodeMessage(JSON, what, history.Payload("{}"), into) == nil {
		return nil
	}
	return err
}

// readStored decodes the input of the orchestrator, or a result. It does not return if that does not fit and strict is
// set. Otherwise the history may be from a time when the code went on: with the error of the codec, or with what it
// could decode. That is no excuse for a field that the code does not know, because a release may have renamed it.
func (o *Orchestration) readStored(what string, p history.Payload, into any, check *fieldCheck, strict bool) (excused bool, err error) {
	misfit := decodePayload(o.codec, what, p, into)
	if err = misfit; err == nil {
		rule := fields.NonEmpty
		if o.h.Quiet() {
			rule = fields.OnReplay
		}
		misfit = fit(o.codec, what, p, into, check, rule)
	}
	_, stray := errors.Unwrap(misfit).(strayField)
	if misfit != nil && (strict && !belongsToReprise(what) || err == nil && (dropsField(misfit) && !stray || codecs.IsTransient(misfit))) {
		o.parkAt(what, misfit)
	}
	return misfit != nil, err
}

func (o *Orchestration) readInput(what string, p history.Payload, into any, check *fieldCheck) error {
	_, err := o.readStored(what, p, into, check, o.h.Rules().NeedsWholeValues())
	return err
}

func (f *future) readResult(into any) (err error) {
	what := "output of " + f.what
	f.excused, err = f.o.readStored(what, f.result, into, nil, !f.excused && f.o.h.Rules().NeedsWholeValues())
	if f.hasOwnResult() && !f.excused {
		f.o.parkAt(what, renaming(f.o.codec, what, f.result, into))
	}
	if !f.excused && !f.undoReads && !f.o.isHosted() && f.o.notesDropped() { // a guest calls [hosted.DropsOfResult]
		f.parkAtLossInResult(f.o.droppedFields(what, f.result, reflect.TypeOf(into).Elem()))
	}
	return err
}

// hasOwnResult reports whether the result must be free of a [renaming]. A run may have used one before that was checked.
func (f *future) hasOwnResult() bool {
	f.own = f.own && (f.o.h.Rules().HasWholeValues() || f.o.h.Rules().NeedsWholeValues())
	return f.own
}

// renaming returns a *[PayloadError] if a result that [fit] accepts has an unknown field, and lacks an optional one. That
// is harmless from another service. But this program writes no such result, so another release of it had other fields.
func renaming(c Codec, what string, p history.Payload, into any) error {
	switch into.(type) {
	case *None, *Raw, *Outcome:
		return nil
	}
	v := reflect.ValueOf(into).Elem()
	switch plan := fields.PlanOf(v.Type()); {
	case len(p) == 0 || !fields.In(v.Type()):
	case !isCustom(c):
		if unknown, missing := plan.Renaming(plainOf(c, p)); unknown != "" {
			return decodeError(what, into, unknownField(unknown, missing))
		}
	case plan.MayLackOptional(v):
		renamed, err := fieldCheckOf(c, v.Type(), what).lossInTrip(p, v.Interface(), fields.NonEmpty)
		if renamed || plan.Omits(v) || !dropsField(err) {
			return err
		}
	}
	return nil
}

// blameType marks why work waits with [reason.Misfit], unless there is a better reason, or the codec may be at fault.
func blameType(c Codec, err error) error {
	if codecs.ReasonOf(err).Code != "" || codecs.IsTransient(err) || isCustom(c) && errors.Unwrap(err) != errNoValue {
		return err
	}
	return reason.Misfit.With().Mark(err)
}

// parkAt lets the run wait for other code, unless the error of [fit] is nil.
func (o *Orchestration) parkAt(what string, misfit error) {
	if misfit != nil && o.h.MayDecide() {
		codecs.Of(o.codec).Park("read the "+what, blameType(o.codec, errors.Unwrap(misfit)))
	}
}

// parkAtNewValue lets the run wait for code that can encode a value. A replay goes on, because its values are recorded.
func parkAtNewValue(c Codec, what string, err error) {
	s := codecs.Of(c)
	if h, ok := s.Execution.(*engine.Handle); ok && !h.Quiet() && h.Rules().NeedsWholeValues() {
		s.Park("encode the "+what, blameType(c, err))
	}
}

// checkEncoded returns what JSON has lost of v in data. An orchestrator waits instead, except in a query. The fields of an
// error are not checked: its text and its code arrive in any case. Nor is a custom status, which is only shown.
func checkEncoded(s codecs.Scope, what string, v any, data history.Payload) error {
	if v == nil || s.Unseen || what == customStatus || isCustom(s.Codec) {
		return nil
	}
	texts := data.Encrypted() || bytes.Contains(data, []byte("\uFFFD")) // JSON writes that for a byte that is not UTF-8
	err := fields.PlanOf(reflect.TypeOf(v)).Lost(reflect.ValueOf(v), texts)
	if err == nil || belongsToReprise(what) {
		return nil
	}
	if h, ok := s.Execution.(*engine.Handle); !ok || h.ReadOnly() {
		return err
	}
	parkAtNewValue(new(s), what, err)
	return nil
}

// makeExact is [fields.Plan.MakeExact] for JSON. A run that began without it keeps the values that its code has seen.
func makeExact(s codecs.Scope, p history.Payload, into any) {
	v := reflect.ValueOf(into).Elem()
	plan := fields.PlanOf(v.Type())
	if h, ok := s.Execution.(*engine.Handle); plan.MayBeInexact() && !isCustom(s.Codec) && (!ok || h.Rules().HasWholeValues()) {
		plan.MakeExact(v, plainOf(s.Codec, p))
	}
}

// decryptingOnce returns a codec for a caller that reads the same payload several times. A codec of the user is not
// trusted to leave the bytes alone.
func decryptingOnce(c Codec) Codec {
	encrypting, ok := codecs.Of(c).Codec.(*envelope.Codec)
	if !ok || encrypting.Plain != JSON {
		return c
	}
	if _, scoped := c.(*codecs.Scope); !scoped {
		return encrypting.Remembering()
	}
	s := codecs.Of(c)
	s.Codec = encrypting.Remembering()
	return &s
}

// plainOf decrypts a payload that the codec has decoded.
func plainOf(c Codec, p history.Payload) history.Payload {
	if keys, _ := envelope.Split(c); keys != nil {
		return keys.OpenIfPossible(p)
	}
	return p
}

// belongsToReprise reports whether a value belongs to code of Reprise itself, such as durable HTTP. No release of the user could
// repair that, so nothing waits for one. A run still waits at an unknown field: a newer release of Reprise knows that.
func belongsToReprise(what string) bool { return strings.Contains(what, ` "reprise.`) }

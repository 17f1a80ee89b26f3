package reprise

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/reason"
)

// With [Recommended], code refuses an input or a state of which it would drop a field. The code itself checks that,
// because only it has the codec and the type. So it needs no knowledge of other releases, and no setting of a node.

// fieldCheck looks for the fields that a type drops. A nil one finds none.
type fieldCheck struct {
	codec Codec
	t     reflect.Type
	what  string // names the value in errors
}

func newFieldCheck(r *Registry, t reflect.Type, what string) *fieldCheck {
	if !r.recommended || t == reflect.TypeFor[Outcome]() || !hasFields(t, make(map[reflect.Type]bool)) { // leaders write an Outcome
		return nil
	}
	return &fieldCheck{r.codec, t, what}
}

// appliesTo reports whether the input of a call is checked. For an orchestrator, the edition of the run decides.
func (c *fieldCheck) appliesTo(call any) bool {
	run, isRun := call.(*OrchestrationCall)
	return c != nil && (!isRun || run.registry.recommended)
}

func hasFields(t reflect.Type, seen map[reflect.Type]bool) bool {
	if !hasElem(t) || seen[t] {
		return t.Kind() == reflect.Struct
	}
	seen[t] = true
	return hasFields(t.Elem(), seen)
}

func hasElem(t reflect.Type) bool {
	k := t.Kind()
	return k == reflect.Pointer || k == reflect.Slice || k == reflect.Array || k == reflect.Map
}

// loss returns a *[PayloadError] if value lacks a field of the payload from which it was decoded, or if the codec has a
// transient error. An empty field only counts with wary. renamed is set if the payload also lacks a field of the value.
func (c *fieldCheck) loss(stored history.Payload, value any, wary bool) (renamed bool, _ error) {
	if c == nil || len(stored) == 0 {
		return false, nil
	}
	before, after, shorter, err := c.untyped(stored, value)
	var field string
	var lost bool
	_, named := before.(map[string]any)
	switch whole := (&declared{t: c.t, custom: isCustom(c.codec)}); {
	case codecs.IsTransient(err):
		return false, err
	case err != nil: // all that a codec tells if it needs a type, as gob does
		_, ignored := whole.field("*")
		field, lost = "*", wary && shorter && !ignored
	case c.t == reflect.TypeFor[None]() && !named:
		field, lost = "*", !isBlank(before)
	case after != nil || !isBlank(before):
		field, lost = missingField(after, before, func(v any) bool { return wary && v != nil || !isBlank(v) }, whole)
	}
	if !lost {
		return false, nil
	}
	_, renamed = missingField(before, after, func(any) bool { return true }, nil)
	why := reason.UnknownField.With(strings.ToValidUTF8(history.Shorten(field, maxFieldBytes), "?"))
	return renamed, &PayloadError{c.what, why.Mark(errors.New(why.Text()))}
}

// untyped decodes a payload and the encoding of its value without a type. Both are nil if the bytes are the same.
func (c *fieldCheck) untyped(stored history.Payload, value any) (before, after any, shorter bool, err error) {
	defer func() {
		if v := recover(); v != nil { // the codec may panic for other types than the value's
			err = errors.New(guard.Text(v))
		}
	}()
	keys, codec := envelope.Split(c.codec)
	if keys != nil {
		stored = keys.OpenIfPossible(stored)
	}
	again, err := EncodePayload(codec, c.what, value)
	if err != nil || bytes.Equal(again, stored) {
		return nil, nil, false, err
	}
	shorter = len(again) < len(stored)
	if before, err = DecodePayload[any](codec, c.what, stored); err == nil {
		after, err = DecodePayload[any](codec, c.what, again)
	}
	return before, after, shorter, err
}

// maxFieldBytes bounds the name of a field in an error.
const maxFieldBytes = 64

// isBlank is like [isEmpty], but includes the zero time, and excludes a set: its members have empty objects as values.
func isBlank(v any) bool {
	fields, ok := v.(map[string]any)
	if !ok {
		return isEmpty(v) || v == any(time.Time{}.Format(time.RFC3339))
	}
	for _, value := range fields {
		if inner, ok := value.(map[string]any); ok && len(inner) == 0 || !isBlank(value) {
			return false
		}
	}
	return true
}

// itemsOf returns a function that reports whether a list has an item at any position.
func itemsOf(list []any) func(any) bool {
	var items map[string]bool
	return func(item any) bool {
		if items == nil {
			items = make(map[string]bool, len(list))
			for _, one := range list {
				items[fmt.Sprintf("%#v", one)] = true
			}
		}
		return items[fmt.Sprintf("%#v", item)]
	}
}

// dropsField reports whether an error is from [fieldCheck.loss], and not transient.
func dropsField(err error) bool { return codecs.ReasonOf(err).Code == reason.UnknownField }

// declared is what the Go type says about a part of a value that was decoded without a type. The methods accept nil.
type declared struct {
	t       reflect.Type // nil: it is not known
	ignored []string     // by the structs around it
	decoded bool         // it is a field that the codec sets
	entry   bool         // it is in a map, which takes all keys, but may spell them anew
	custom  bool         // the codec is the user's, and may read both names of a field of protobuf
}

// field returns the part with a name. ignored is set if a tag of this struct, or of one around it, lets the code drop that.
func (d *declared) field(name string) (part *declared, ignored bool) {
	if d == nil {
		return nil, false
	}
	part = &declared{ignored: slices.Clip(d.ignored), custom: d.custom}
	switch t := pointee(d.t); {
	case t == nil:
	case hasElem(t):
		part.t, part.entry = t.Elem(), t.Kind() == reflect.Map && !reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
	case t.Kind() == reflect.Struct:
		part.find(t, name, make(map[reflect.Type]bool))
	}
	return part, slices.ContainsFunc(part.ignored, func(one string) bool { return one == "*" || strings.EqualFold(one, name) })
}

// find notes the tags of a struct, and the type of its field with a name.
func (d *declared) find(t reflect.Type, name string, seen map[reflect.Type]bool) {
	seen[t] = true
	for f := range t.Fields() {
		if names, ok := strings.CutPrefix(f.Tag.Get("reprise"), "ignore="); ok {
			d.ignored = append(d.ignored, strings.Split(names, ",")...)
		}
		inJSON, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if inner := pointee(f.Type); f.Anonymous && inJSON == "" && inner.Kind() == reflect.Struct && !seen[inner] {
			d.find(inner, name, seen)
		} else if f.IsExported() && inJSON != "-" && strings.EqualFold(cmp.Or(inJSON, f.Name), name) {
			d.t, d.decoded = f.Type, true
		} else if d.custom && strings.Contains(f.Tag.Get("protobuf")+",", ",json="+name+",") {
			d.t, d.decoded = f.Type, true
		} else if d.t == nil && strings.EqualFold(f.Name, name) { // as another codec may name it
			d.t = f.Type
		}
	}
}

func pointee(t reflect.Type) reflect.Type {
	if t != nil && t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// keptIn returns what an encoding has of this part if it lacks its exact name. It may spell that in another way, or omit
// a field that the type knows.
func (d *declared) keptIn(fields map[string]any, name string) (value any, found bool) {
	if d == nil {
		return nil, false
	}
	if d.entry {
		return map[string]any{}, true
	}
	joined := func(name string) string { return strings.ReplaceAll(name, "_", "") }
	for other, value := range fields {
		if strings.EqualFold(other, name) || d.custom && strings.EqualFold(joined(other), joined(name)) && !isBlank(value) {
			return value, true
		}
	}
	return map[string]any{}, d.decoded
}

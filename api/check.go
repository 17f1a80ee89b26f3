package api

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

// Check returns [ErrInvalid] if the ID of an instance or an entity in a request is not valid, a text is not UTF-8, or a
// failure is malformed. An instanceId with the tag or:"entityId" may name either.
func Check(request any) error {
	for _, f := range textFields(request) {
		var err error
		switch {
		case f.optional && f.value == "":
		case f.orEntity && history.InstanceID(f.value).IsEntity():
			err = history.ValidateEntityID(history.InstanceID(f.value).Canonical())
		case f.name == "instanceId":
			err = history.ValidateOrchestrationID(history.InstanceID(f.value))
		case f.name == "entityId":
			err = history.ValidateEntityID(history.InstanceID(f.value))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if err := checkText(reflect.ValueOf(request), ""); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return checkFailures(request)
}

// checkFailures refuses the failures that JSON can express, but that nodes and workers could not read.
func checkFailures(request any) (err error) {
	if request == nil {
		return nil
	}
	Conversion{
		Payload: func(p history.Payload) history.Payload { return p },
		Failure: func(outer *history.Failure) *history.Failure {
			for f := range outer.All() {
				if slices.Contains(f.Inner, nil) || len(f.Extra) > 0 {
					err = fmt.Errorf("%w: a failure must have no null in inner, and no field extra", ErrInvalid)
				}
			}
			return outer
		},
	}.Apply(request)
	return err
}

// checkText returns an error if a value has a string that is not UTF-8. JSON would replace its bytes in silence, so a
// request would be about something else.
func checkText(v reflect.Value, field string) (err error) {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return fmt.Errorf("the text %.64q in the field %s is not UTF-8", v.String(), field)
		}
	case reflect.Pointer:
		return checkText(v.Elem(), field)
	case reflect.Slice:
		for i := 0; err == nil && i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			err = checkText(v.Index(i), field)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			err = cmp.Or(err, checkText(key, field), checkText(value, field))
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				err = cmp.Or(err, checkText(value, name))
			}
		}
	}
	return err
}

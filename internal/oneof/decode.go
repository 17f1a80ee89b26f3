package oneof

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// Unmarshal is like plain, a function such as [json.Unmarshal], but also decodes oneofs. What plain can decode has
// the same result. A case that the type does not know counts as an unknown field.
func Unmarshal(data []byte, v any, plain func([]byte, any) error) error {
	err := plain(data, v)
	p := reflect.ValueOf(v)
	if err == nil || p.Kind() != reflect.Pointer || p.IsNil() || !In(p.Type()) || !json.Valid(data) || !allowed(data, v) { // Valid bounds the depth
		return err
	}
	p.Elem().SetZero()
	return decoder{json.NewDecoder(bytes.NewReader(data)), plain}.value(p.Elem())
}

type decoder struct {
	*json.Decoder
	plain func([]byte, any) error
}

// value decodes the next value.
func (d decoder) value(v reflect.Value) error {
	if !In(v.Type()) {
		var raw json.RawMessage
		if err := d.Decode(&raw); err != nil {
			return err
		}
		return d.plain(raw, v.Addr().Interface())
	}
	first, err := d.Token()
	if err != nil || first == nil {
		return err
	}
	for ; v.Kind() == reflect.Pointer; v = v.Elem() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	switch v.Kind() {
	case reflect.Struct:
		return d.object(first, v, func(key string) error { return d.field(v, key) })
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		return d.object(first, v, func(key string) error { return d.entry(v, key) })
	}
	return d.array(first, v)
}

// object calls member for each key of the object that begins with first.
func (d decoder) object(first json.Token, v reflect.Value, member func(key string) error) error {
	if first != json.Delim('{') {
		return &json.UnmarshalTypeError{Value: "anything but an object", Type: v.Type(), Offset: d.InputOffset()}
	}
	for d.More() {
		key, err := d.Token()
		if err == nil {
			err = member(key.(string))
		}
		if err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

func (d decoder) array(first json.Token, v reflect.Value) error {
	if first != json.Delim('[') {
		return &json.UnmarshalTypeError{Value: "anything but an array", Type: v.Type(), Offset: d.InputOffset()}
	}
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
	for i := 0; d.More(); i++ {
		element := reflect.New(v.Type().Elem()).Elem()
		if err := d.value(element); err != nil {
			return err
		}
		if v.Kind() == reflect.Slice {
			v.Set(reflect.Append(v, element))
		} else if i < v.Len() {
			v.Index(i).Set(element)
		}
	}
	_, err := d.Token()
	return err
}

func (d decoder) entry(m reflect.Value, key string) error {
	keys, element := reflect.New(reflect.MapOf(m.Type().Key(), reflect.TypeFor[int]())), reflect.New(m.Type().Elem()).Elem()
	if err := d.plain(objectOf(key, []byte("0")), keys.Interface()); err != nil {
		return err
	}
	err := d.value(element)
	m.SetMapIndex(keys.Elem().MapKeys()[0], element)
	return err
}

func (d decoder) field(v reflect.Value, key string) error {
	f := named(fieldsOf(v.Type()), key)
	if f == nil || f.cases == nil && !In(f.t) {
		return d.plainField(v.Addr().Interface(), key)
	}
	for _, i := range f.index {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			if !v.CanSet() {
				return fmt.Errorf("json: the embedded pointer %v is not exported", v.Type())
			}
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
	if f.cases != nil {
		return d.oneof(v, f)
	}
	return d.value(v)
}

// plainField gives a member to plain together with its key, so that the options in the field's tag count.
func (d decoder) plainField(into any, key string) error {
	var raw json.RawMessage
	if err := d.Decode(&raw); err != nil {
		return err
	}
	return d.plain(objectOf(key, raw), into)
}

func (d decoder) oneof(v reflect.Value, f *field) error {
	first, err := d.Token()
	if err != nil || first == nil {
		return err
	}
	return d.object(first, v, func(key string) error {
		c := named(f.cases, key)
		switch {
		case c == nil:
			return d.plainField(new(struct{}), key)
		case !v.IsNil():
			return fmt.Errorf("json: the oneof %s has more than one case", f.name)
		}
		wrapper := reflect.New(c.t)
		v.Set(wrapper)
		return d.field(wrapper.Elem(), key)
	})
}

func objectOf(key string, value []byte) []byte {
	quoted, _ := json.Marshal(key) // a string never fails
	return fmt.Appendf(nil, "{%s:%s}", quoted, value)
}

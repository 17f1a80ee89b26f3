package filled

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Value returns a value in which no field is zero. It checks that each field has a name for JSON.
func Value(t *testing.T, of reflect.Type) any {
	v := reflect.New(of).Elem()
	fill(t, v, map[reflect.Type]bool{})
	return v.Interface()
}

func fill(t *testing.T, v reflect.Value, above map[reflect.Type]bool) {
	switch typ := v.Type(); {
	case typ == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1e9, 1).UTC()))
	case typ == reflect.TypeFor[json.RawMessage]():
		v.SetBytes([]byte("{}"))
	case typ.Kind() == reflect.String:
		v.SetString("text")
	case typ.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(0.5)
	case typ.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if f.Tag.Get("json") == "-" { // it is for nodes only
				continue
			}
			_, ownForm := v.Interface().(json.Marshaler)
			if name := f.Tag.Get("json"); f.IsExported() && !f.Anonymous && !ownForm && (name == "" || strings.ToLower(name[:1]) != name[:1]) {
				t.Errorf("%v.%s needs a name for JSON that begins in lower case", typ, f.Name)
			}
			if value.CanSet() {
				fill(t, value, above)
			}
		}
	case typ.Kind() == reflect.Array:
		for i := range v.Len() {
			fill(t, v.Index(i), above)
		}
	case above[typ]: // it contains itself
	default:
		above[typ] = true
		defer delete(above, typ)
		element := reflect.New(typ.Elem())
		fill(t, element.Elem(), above)
		if e := element.Elem(); e.Kind() == reflect.Pointer && e.IsNil() { // no message has a list of nothing
			return
		}
		switch typ.Kind() {
		case reflect.Pointer:
			v.Set(element)
		case reflect.Slice:
			v.Set(reflect.Append(v, element.Elem()))
		case reflect.Map:
			key := reflect.New(typ.Key()).Elem()
			fill(t, key, above)
			v.Set(reflect.MakeMap(typ))
			v.SetMapIndex(key, element.Elem())
		default:
			t.Errorf("%v cannot cross the network", typ)
		}
	}
}

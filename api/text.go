package api

import (
	"cmp"
	"fmt"
	"reflect"
	"unicode/utf8"
)

// checkText returns an error if a value has a string that is not UTF-8. JSON would replace its bytes in silence, so a
// request would be about something else.
func checkText(v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return fmt.Errorf("the text %.64q is not UTF-8", v.String())
		}
	case reflect.Pointer:
		return checkText(v.Elem())
	case reflect.Slice:
		for i := 0; err == nil && i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			err = checkText(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			err = cmp.Or(err, checkText(key), checkText(value))
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				err = cmp.Or(err, checkText(value))
			}
		}
	}
	return err
}

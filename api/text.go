package api

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"
)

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

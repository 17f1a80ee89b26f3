package codecs

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// recordValue returns the target of errors.As as one word. It returns "" if a replay would not get an equal value
// from that, or if the value tells more than the recorded text: it may hold a payload, and no codec can encrypt it now.
func recordValue(target any, text string) string {
	v := reflect.ValueOf(target).Elem()
	if !isIn(text, reflect.Indirect(v)) {
		return ""
	}
	data, err := json.Marshal(target)
	word, restored := base64.RawStdEncoding.EncodeToString(data), reflect.New(v.Type()).Interface()
	if err != nil || !restoreValue(word, restored) || !reflect.DeepEqual(restored, target) {
		return ""
	}
	return word
}

// isIn reports whether a text has all that v holds, except for booleans.
func isIn(text string, v reflect.Value) bool {
	switch {
	case !v.IsValid() || v.IsZero() || v.Kind() == reflect.Bool:
		return true
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if !isIn(text, v.Field(i)) {
				return false
			}
		}
		return true
	case v.Kind() == reflect.String:
		return strings.Contains(text, v.String()) // a method String might hide it
	}
	return (v.CanInt() || v.CanUint()) && strings.Contains(text, fmt.Sprint(v))
}

// restoreValue reports whether it has set the target from the result of [recordValue].
func restoreValue(word string, target any) bool {
	data, err := base64.RawStdEncoding.DecodeString(word)
	v := reflect.New(reflect.TypeOf(target).Elem()) // the target may point to an error of the codec
	if err != nil || json.Unmarshal(data, v.Interface()) != nil {
		return false
	}
	reflect.ValueOf(target).Elem().Set(v.Elem())
	return true
}

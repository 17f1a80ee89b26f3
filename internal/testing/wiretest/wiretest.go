package wiretest

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

var rewrite = flag.Bool("rewrite-wire", false, "write testdata/wire.txt anew; a name that disappears from it breaks clusters of two versions")

// golden holds a line for each field that a package sends or stores.
const golden = "testdata/wire.txt"

// CheckNames compares the fields of structs, each under a name, with testdata/wire.txt. Give a field that gets
// another name in Go a tag with the old one: lines must not disappear from the file.
func CheckNames(t *testing.T, inMsgpack, inJSON map[string]any) {
	t.Helper()
	var lines []string
	for name, value := range inMsgpack {
		b, err := msgpack.Marshal(filled(value))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		d := msgpack.NewDecoder(bytes.NewReader(b))
		d.SetMapDecoder(func(d *msgpack.Decoder) (any, error) { return d.DecodeUntypedMap() })
		read, err := d.DecodeInterface()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		fieldPaths(name, read, &lines)
	}
	for name, value := range inJSON {
		b, err := json.Marshal(filled(value))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var read any
		if err := json.Unmarshal(b, &read); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		fieldPaths(name, read, &lines)
	}
	slices.Sort(lines)
	got := strings.Join(slices.Compact(lines), "\n") + "\n"
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(want)) {
		if !strings.Contains("\n"+got, "\n"+line) {
			t.Errorf("no longer sent: %s", strings.TrimSpace(line))
		}
	}
	for line := range strings.Lines(got) {
		if !strings.Contains("\n"+string(want), "\n"+line) {
			t.Errorf("new, and not in %s (-rewrite-wire adds it): %s", golden, strings.TrimSpace(line))
		}
	}
}

// filled returns a value of the same type in which no field is zero, so that the encoder
// leaves none out.
func filled(of any) any {
	v := reflect.New(reflect.TypeOf(of)).Elem()
	fill(v, 6)
	return v.Interface()
}

func fill(v reflect.Value, depth int) {
	if depth == 0 {
		return
	}
	if v.Type() == reflect.TypeFor[time.Time]() {
		v.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	case reflect.Float32, reflect.Float64:
		v.SetFloat(1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth-1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth-1)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, depth-1)
		fill(value, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); v.Field(i).CanSet() || f.Anonymous && f.Type.Kind() == reflect.Struct { // its fields may be exported
				fill(v.Field(i), depth)
			}
		}
	}
}

// fieldPaths adds the path of every field below a decoded value.
func fieldPaths(path string, v any, lines *[]string) {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			fieldPaths(path+"."+name, value, lines)
		}
	case map[any]any:
		for name, value := range v {
			fieldPaths(fmt.Sprintf("%s.%v", path, name), value, lines)
		}
	case []any:
		for _, value := range v {
			fieldPaths(path, value, lines)
		}
	default:
		*lines = append(*lines, path)
	}
}

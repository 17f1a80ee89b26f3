package longjson

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

func compareChecks(t *testing.T, data []byte) {
	t.Helper()
	var want bytes.Buffer
	valid := json.Compact(&want, data) == nil
	if got, ok := Compact(data, 0); ok != valid || Valid(data, 0) != valid || !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("%q: Compact gives %q, %v, and Valid %v; want %q, %v", data, got, ok, Valid(data, 0), &want, valid)
	}
}

var longText = strings.Repeat("long text ", minBytes/10+1)

func TestChecksAreThoseOfTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	damage := []string{"", "", " ", "\n", `"`, `\`, `\u12`, `\ud800`, `\n`, `\x`, "\x00", "\xff", ":", ",", "]"}
	for range 2000 {
		parts := []string{"[", randomJSON(r, 2), ",", `"`, longText, "", `"`, "]", ""}
		parts[r.IntN(len(parts))] += damage[r.IntN(len(damage))]
		compareChecks(t, []byte(strings.Join(parts, "")))
	}
}

func TestLevelsAroundAText(t *testing.T) {
	for _, core := range []string{"1", `"` + strings.Repeat("[", 10*maxDepth) + `"`} {
		data := []byte(strings.Repeat("[", maxDepth-3) + `{"a":` + core + "}" + strings.Repeat("]", maxDepth-3))
		for levels, want := range []bool{true, true, true, false} {
			if _, ok := Compact(data, levels); ok != want || Valid(data, levels) != want {
				t.Errorf("%d levels: %v and %v, want %v", levels, ok, Valid(data, levels), want)
			}
		}
	}
	if wide := []byte("[" + strings.Repeat("[],", maxDepth) + "1]"); !Valid(wide, 16) {
		t.Error("many lists count as deep ones")
	}
}

func TestCompactTextIsNotCopied(t *testing.T) {
	data := []byte(`{"a":"` + longText + `"}`)
	if got, _ := Compact(data, 16); &got[0] != &data[0] || len(withoutLongStrings(data)) > 20 {
		t.Error("the text was copied, or read byte by byte")
	}
}

func FuzzCompact(f *testing.F) {
	f.Add(`{"a": "`, `\n"}`)
	f.Fuzz(func(t *testing.T, before, after string) { compareChecks(t, []byte(before+longText+after)) })
}

package envelope

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"testing"
)

// verbatim is a codec for strings.
type verbatim struct{}

func (verbatim) Encode(v any) ([]byte, error)    { return []byte(v.(string)), nil }
func (verbatim) Decode(data []byte, v any) error { *v.(*string) = string(data); return nil }

func TestTheLastPayloadIsDecryptedOnce(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	shared := &Codec{Keys: must(Parse("encrypt " + NewKey())), Plain: verbatim{}}
	c := shared.Remembering()
	opens := func(keys *Keys, sealed []byte, want string) (decrypts bool) {
		t.Helper()
		return testing.AllocsPerRun(1, func() { // it runs twice, and counts the second time
			if plain, err := keys.Open(sealed); err != nil || string(plain) != want {
				t.Errorf("got %q, %v; want %q", plain, err, want)
			}
		}) > 0
	}
	one, two := must(c.Encode("one")), must(c.Encode("two"))
	if string(c.Keys.last.get(two)) != "two" || opens(c.Keys, one, "one") || opens(c.Keys, two, "two") {
		t.Error("the last payload was decrypted again")
	}
	if !opens(shared.Keys, two, "two") {
		t.Error("the shared codec remembers, too")
	}
	damaged := bytes.Clone(two)
	damaged[len(damaged)-17]++
	for _, p := range [][]byte{damaged, two[:len(two)-1]} {
		if plain, err := c.Keys.Open(p); err == nil {
			t.Errorf("a damaged payload opens to %q", plain)
		}
	}
	copy(two, one)
	opens(c.Keys, two, "one")
	if runtime.GC(); c.Keys.last.get(two) != nil {
		t.Error("the codec keeps memory alive")
	}
}

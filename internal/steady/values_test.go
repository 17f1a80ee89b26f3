package steady

import (
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"
)

// Keys of stored steps depend on what Next finds, so its skips must miss nothing at any distance.
func TestNextFindsValuesBehindAnyText(t *testing.T) {
	values := map[string]Form{"123456789": Number, "1798761600000000000": Number, "2027-01-08T14:00:00Z": Time, "abcdefab-abcd-8bcd-abcd-abcdefabcdef": ID}
	for value, form := range values {
		for _, filler := range []string{"x", "12345678x", "1x", "x-", "1234-x"} {
			for from := 1; from < 600; from++ {
				text := strings.Repeat(filler, from)[:from-1] + " " + value + " and more"
				if v := Next([]byte(text), 0); v.From != from || v.To != from+len(value) || v.Form != form {
					t.Fatalf("found %+v in %q", v, text)
				}
			}
		}
	}
}

func TestNextTakesNoPartOfALongerNumber(t *testing.T) {
	for from := range 600 {
		text := strings.Repeat("x", from) + strings.Repeat("1", 20)
		if v := Next([]byte(text), 0); v.From < v.To {
			t.Fatalf("found %+v in %q", v, text)
		}
	}
}

func BenchmarkNext(b *testing.B) {
	raw := make([]byte, 75_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(raw)
	for name, text := range map[string][]byte{
		"base64":  base64.StdEncoding.AppendEncode(nil, raw),
		"prose":   []byte(strings.Repeat("The order has 3 well-known items, and costs 129 euros in all. ", 1600)),
		"numbers": []byte(strings.Repeat("12,345,6,", 11_000)),
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				for v := Next(text, 0); v.From < v.To; v = Next(text, v.To) {
				}
			}
		})
	}
}

package parse

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// check reads each text. right has the values, and refused a part of each error.
func check[T comparable](t *testing.T, read func(string) (T, error), right map[string]T, refused map[string]string) {
	t.Helper()
	for text, want := range right {
		if got, err := read(text); err != nil || got != want {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range refused {
		if got, err := read(text); err == nil || !strings.HasPrefix(err.Error(), strconv.Quote(text)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is %v, %v; want an error with the text and %q", text, got, err, want)
		}
	}
}

func TestDuration(t *testing.T) {
	const no = "is not a duration"
	check(t, Duration, map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1h30m": 90 * time.Minute, "-1s": -time.Second, " 5m\r\n": 5 * time.Minute,
		"7d": 168 * time.Hour, "1w": 168 * time.Hour, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "-1d12h": -36 * time.Hour,
		"007D": 168 * time.Hour, "0.1d": 144 * time.Minute, "106751d": 106751 * day,
		"3 d 5 h": 77 * time.Hour, "4 min 12 s": 252 * time.Second, "1.5 s": 1500 * time.Millisecond, "800 ms": 800 * time.Millisecond, // from the console
	}, map[string]string{
		"": no, "-": no, "30": no, "d": no, "1d12": no, "1M": no, "1mo": no, "1y": no, "1,5d": no, "1d-1h": no, "--1d": no, "1e3d": no,
		"106752d": "too long", "106751d24h": "too long", "3000000h": "too long", "99999999999999999999w": "too long",
	})
}

func FuzzDuration(f *testing.F) {
	for _, text := range []string{"1h30m", "1.5d", "-2w 3 d", "106751d23h47m16.854775807s", ".5us"} {
		f.Add(text, uint16(7), uint32(12))
	}
	f.Fuzz(func(t *testing.T, text string, days uint16, seconds uint32) {
		got, err := Duration(text)
		if want, goErr := time.ParseDuration(text); goErr == nil && (err != nil || got != want) {
			t.Errorf("%q is %v, %v; for Go it is %v", text, got, err, want)
		}
		if again, againErr := Duration(got.String()); err == nil && (againErr != nil || again != got) {
			t.Errorf("%q is %v, which is %v, %v", text, got, again, againErr)
		}
		want, goErr := time.ParseDuration(fmt.Sprintf("%dh%ds", 24*int(days), seconds))
		text = fmt.Sprintf("%dw %dd%d s", days/7, days%7, seconds)
		if got, err := Duration(text); got != want || (err == nil) != (goErr == nil) {
			t.Errorf("%q is %v, %v; want %v, %v", text, got, err, want, goErr)
		}
	})
}

func TestSize(t *testing.T) {
	const no = "is not a size"
	check(t, Size, map[string]int64{
		"0": 0, "0100": 100, "512B": 512, "1.0": 1, "10Gi": 10 << 30, "10GiB": 10 << 30, "10gib": 10 << 30, "10G": 10e9, "10g": 10e9,
		"1.5 GB": 1.5e9, "4.35GB": 4.35e9, "500M": 500e6, "500mb": 500e6, "512mi": 512 << 20, "64k": 64e3, "1.1KiB": 1126, "2Ti\n": 2 << 40,
	}, map[string]string{
		"": no, "B": no, "-1GB": no, "NaN": no, "Inf": no, "50%": no, "10 Gbit": no, "10iB": no, "1 000": no, "1e9": no, "1.2.3GB": no,
		"500m": "write 500MB or 500MiB", "1,5 GB": "comma", "1,500MB": "comma", "0.5": "whole number", "1.5 B": "whole number", "0.0001KB": "whole number", "8192PiB": "too large",
	})
}

func FuzzSize(f *testing.F) {
	for _, text := range []string{"10Gi", "1.5 GB", "500m", "1e9", "0x1p4k"} {
		f.Add(text, uint32(4350))
	}
	f.Fuzz(func(t *testing.T, text string, n uint32) {
		right := map[string]int64{
			fmt.Sprintf("%d.%03d GB", n/1000, n%1000): int64(n) * 1e6,
			fmt.Sprintf("0%dmi", n):                   int64(n) << 20,
		}
		if size, err := Size(text); err == nil {
			if size < 0 {
				t.Errorf("%q is %d", text, size)
			}
			right[" "+strings.ToUpper(text)+"\n"] = size
			if size <= 1<<53 { // a larger number of bytes is rounded
				right[fmt.Sprint(size)] = size
			}
		}
		check(t, Size, right, nil)
	})
}

func TestInt(t *testing.T) {
	const no = "is not a whole number"
	check(t, Int[int64], map[string]int64{
		"0": 0, "00": 0, "0100": 100, "089": 89, "-010": -10, "+7": 7, "0_100": 100, " 5\r\n": 5,
		"0x10": 16, "0o17": 15, "0b11": 3, "1_000": 1000, "-9223372036854775808": math.MinInt64,
	}, map[string]string{"": no, "1,000": no, "1.0": no, "1e3": no, "1k": no, "1__0": no, "9223372036854775808": "too large"})
	check(t, Int[uint8], map[string]uint8{"255": 255, "-0": 0}, map[string]string{"256": "too large", "-1": "too small"})
	check(t, Int[uint64], map[string]uint64{"18446744073709551615": math.MaxUint64}, map[string]string{"-1": "too small"})
}

// The reference is strconv: in base 10 if that can read the text, and otherwise with Go's prefixes.
func FuzzInt(f *testing.F) {
	for _, text := range []string{"0100", "0x10", "1_000", "-2147483648", "0_8", "00x1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		plain := strings.TrimSpace(text)
		digits := strings.TrimLeft(plain, "+-")
		base := 0
		if strings.Trim(digits, "0123456789_") == "" {
			if _, err := strconv.ParseFloat(plain, 64); err == nil { // the underscores are between digits
				plain, base = strings.ReplaceAll(plain, "_", ""), 10
			}
		}
		want, wantErr := strconv.ParseInt(plain, base, 32)
		got, err := Int[int32](text)
		if len(text) <= maxDigits && ((err == nil) != (wantErr == nil) || err == nil && int64(got) != want) {
			t.Errorf("%q is %d, %v; want %d, %v", text, got, err, want, wantErr)
		}
	})
}

func TestBoolAndWord(t *testing.T) {
	check(t, Bool, map[string]bool{"true": true, "Yes": true, "ON\r": true, "1": true, "False": false, "no": false, "off": false, "0": false},
		map[string]string{"": "neither", "2": "neither", "nope": "neither"})
	check(t, func(text string) (string, error) { return Word(text, "json", "Canceled") },
		map[string]string{"JSON": "json", " json ": "json", "Cancelled": "Canceled"}, map[string]string{"": "json, Canceled", "js": "json, Canceled"})
}

func FuzzListAndWords(f *testing.F) {
	for _, text := range []string{"failed, terminated", "a\r\nb,,c,", " , ", "True", "Cancelled"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		items := List(text)
		for _, separator := range []string{",", " , ", "\r\n"} {
			if again := List(strings.Join(items, separator) + separator); !slices.Equal(again, items) {
				t.Errorf("%q is %q, and with %q between them %q", text, items, separator, again)
			}
		}
		letters := func(text string) string { return strings.Join(strings.Fields(strings.ReplaceAll(text, ",", " ")), " ") }
		if letters(strings.Join(items, ",")) != letters(text) {
			t.Errorf("%q is %q", text, items)
		}
		if want, err := strconv.ParseBool(text); err == nil {
			check(t, Bool, map[string]bool{text: want, strings.ToUpper(text) + "\n": want}, nil)
		}
		if word, err := Word(text, "json", "table"); err == nil && !strings.EqualFold(word, strings.TrimSpace(text)) {
			t.Errorf("%q is %q", text, word)
		}
	})
}

package userfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestRead(t *testing.T) {
	const text = "[\"Zürich 😀 \uFFFD\uFEFF\"]\r\n2\n"
	le, be := binary.LittleEndian, binary.BigEndian
	for _, c := range []struct{ name, file, want, fault string }{
		{name: "empty"},
		{name: "only a mark", file: "\uFEFF"},
		{name: "one byte", file: "1", want: "1"},
		{name: "UTF-8", file: text, want: text},
		{name: "a mark", file: "\uFEFF" + text, want: text},
		{name: "joined files", file: "\uFEFF\uFEFF" + text + "\uFEFF" + text, want: text + text},
		{name: "UTF-16 LE", file: inUTF16(le, "\uFEFF"+text), want: text},
		{name: "UTF-16 BE", file: inUTF16(be, "\uFEFF"+text), want: text},
		{name: "UTF-16 LE without a mark", file: inUTF16(le, "1"), fault: "UTF-16 without a byte order mark"},
		{name: "UTF-16 BE without a mark", file: inUTF16(be, "1"), fault: "line 1, column 1: a zero byte"},
		{name: "Windows-1252", file: "1\n\"é Z\xfcrich\"", fault: "line 2, column 5: not UTF-8; save the text as UTF-8"},
		{name: "cut UTF-8", file: "ab\xc3", fault: "line 1, column 3: not UTF-8"},
		{name: "cut UTF-16", file: inUTF16(le, "\uFEFFab")[:5], fault: "line 1, column 2: bytes that are no character"},
		{name: "half a pair", file: inUTF16(le, "\uFEFFa😀")[:6] + "b\x00", fault: "line 1, column 2: bytes that are no character"},
		{name: "UTF-8 cut behind a mark", file: "\uFEFFa\xc3", fault: "line 1, column 2: not UTF-8"},
		{name: "gzip", file: "\x1f\x8b\x08\x00", fault: "line 1, column 2: not UTF-8"},
		{name: "UTF-32", file: "\xff\xfe\x00\x001\x00\x00\x00", fault: "UTF-32"},
		{name: "UTF-16 behind UTF-8", file: "1\n" + inUTF16(le, "2\n"), fault: "line 2, column 2: a zero byte"},
	} {
		got, err := Read(iotest.OneByteReader(strings.NewReader(c.file)), 100)
		if string(got) != c.want || (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("%s: got %q, %v; want %q, %q", c.name, got, err, c.want, c.fault)
		}
	}
}

// The decoders work in blocks, which must not cut a character or lose the place.
func TestReadLongText(t *testing.T) {
	text := strings.Repeat("aü😀", 5000) + "\n" + strings.Repeat("€", 7000)
	for _, file := range []string{text, "\uFEFF" + text, inUTF16(binary.LittleEndian, "\uFEFF"+text), inUTF16(binary.BigEndian, "\uFEFF"+text)} {
		if got, err := Read(strings.NewReader(file), len(text)); string(got) != text || err != nil {
			t.Errorf("%.8q: got %d bytes, %v", file, len(got), err)
		}
		got, err := io.ReadAll(NewReader(strings.NewReader(file + "\xdc")))
		if string(got) != text || err == nil || !strings.HasPrefix(err.Error(), "line 2, column 7001: ") {
			t.Errorf("%.8q with a fault at its end: got %d bytes, %v", file, len(got), err)
		}
	}
}

func TestReadFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a.txt")
	if _, err := ReadFile(name, 10); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.WriteFile(name, []byte("\uFEFFZ\xfcr"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(name, 10); err == nil || !strings.HasPrefix(err.Error(), name+": line 1, column 2: ") {
		t.Errorf("Windows-1252: %v", err)
	}
	if got, err := ReadFileLeniently(name, 5); string(got) != "Z\uFFFDr" || err != nil {
		t.Errorf("leniently, at the limit: %q, %v", got, err)
	}
	if _, err := ReadFileLeniently(name, 4); !errors.Is(err, ErrTooLarge) {
		t.Errorf("above the limit: %v", err)
	}
}

func TestFailedReadIsNoEnd(t *testing.T) {
	broken := errors.New("broken")
	for _, before := range []string{"", "1", "12345", inUTF16(binary.LittleEndian, "\uFEFF123"), "\xff\xfe1\x002\x003"} {
		if _, err := Read(io.MultiReader(strings.NewReader(before), iotest.ErrReader(broken)), 100); !errors.Is(err, broken) {
			t.Errorf("after %q: %v", before, err)
		}
	}
}

// FuzzRead checks that all encodings of a text give the same result, however the bytes arrive, and that the
// reader agrees with package utf8 on what is UTF-8.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{"", "Zürich 😀\r\n\uFEFFa", "a\nZ\xfcrich", "\xff\xfea\x00\x00\xd8"} {
		f.Add(seed)
	}
	marks := regexp.MustCompile("(?m)^\uFEFF+")
	f.Fuzz(func(t *testing.T, text string) {
		lenient, err := io.ReadAll(NewLenientReader(strings.NewReader(text)))
		if err != nil || !utf8.Valid(lenient) {
			t.Fatalf("leniently: %q, %v", lenient, err)
		}
		if got, err := Read(strings.NewReader(text), 4*len(text)); err == nil && !bytes.Equal(got, lenient) {
			t.Fatalf("strictly %q, leniently %q", got, lenient)
		}
		if (Check(text) == nil) != utf8.ValidString(text) {
			t.Fatalf("Check: %v", Check(text))
		}
		if strings.Contains(text, "\x00") {
			return
		}
		text = marks.ReplaceAllString("#"+text, "")
		if want := Check(text); want != nil {
			if _, err := Read(strings.NewReader(text), len(text)); err == nil || err.Error() != want.Error() {
				t.Fatalf("got %v, want %v", err, want)
			}
			return
		}
		marked := "\uFEFF" + text
		for _, file := range []string{text, marked, inUTF16(binary.LittleEndian, marked), inUTF16(binary.BigEndian, marked)} {
			if err := iotest.TestReader(NewReader(iotest.HalfReader(strings.NewReader(file))), []byte(text)); err != nil {
				t.Fatalf("%q: %v", file, err)
			}
		}
	})
}

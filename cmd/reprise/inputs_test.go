package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/reprise-run/reprise/cmd/reprise/internal/instances"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// asPowerShell returns a text as the > of Windows PowerShell writes it.
func asPowerShell(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return string(b)
}

// saveAs writes a file, and the directories above it.
func saveAs(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

var hashedID = regexp.MustCompile(`^p[0-9a-f]{24}$`)

// startedBy returns what a backend has been asked to start, as sorted words ID=INPUT. An ID with the prefix p
// stands without its hash.
func startedBy(b *backend) string {
	var all []string
	for range len(b.started) {
		r := <-b.started
		all = append(all, fmt.Sprintf("%s=%s", hashedID.ReplaceAllString(string(r.Instance.ID), "p"), bytes.TrimSpace(r.Input)))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestInputAsPeopleSaveIt(t *testing.T) {
	b := serve(t)
	for _, c := range []struct{ text, refusal string }{
		{text: "\ufeff[\"Zürich\"]\r\n"},
		{text: asPowerShell("[\"Zürich\"]\n")},
		{"[\"Z\xfcrich\"]", "line 1, column 4: not UTF-8"},
		{"[\n  \"Zürich\",\n]", "is not JSON: line 3, column 1: invalid character ']'"},
		{"\ufeff\r\n", "it is empty"},
	} {
		values := []string{"-", "@" + saveAs(t, filepath.Join(t.TempDir(), "in.json"), c.text)}
		if !strings.Contains(c.text, "\x00") { // no argument can have this byte
			values = append(values, c.text)
		}
		for _, value := range values {
			got, code, want := try(t, c.text, "start", "o", "--id", "i", "--input", value), 0, `i=["Zürich"]`
			if c.refusal != "" {
				code, want = 2, ""
			}
			if started := startedBy(b); got.code != code || started != want || !strings.Contains(got.stderr, c.refusal) {
				t.Errorf("%q as %q: started %q; %+v", c.text, value, started, got)
			}
		}
	}
}

func TestTextThatIsNotUTF8(t *testing.T) {
	b := serve(t)
	for _, args := range []string{"start Z\xfcrich", "start o --tag city=Z\xfcrich", "cancel live --reason Z\xfcrich", "raise i Z\xfcrich"} {
		if got := try(t, "", strings.Fields(args)...); got.code != 2 || !strings.Contains(got.stderr, `Z\xfcrich`) || !strings.Contains(got.stderr, "not valid UTF-8") {
			t.Errorf("%q: %+v", args, got)
		}
	}
	if runtime.GOOS == "linux" { // only there a file can have such a name
		name := saveAs(t, filepath.Join(t.TempDir(), "Z\xfcrich"), "1")
		try(t, "", "start", "o", "--id", "i", "--input", "@"+name)
		try(t, "", "start", "o", "--id-prefix", "p", "--inputs", name)
		if got := startedBy(b); got != "i=1 p=1" {
			t.Errorf("started %q", got)
		}
	}
}

// piped returns the name of a pipe with a short text, as <(…) of a shell does.
func piped(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	defer w.Close()
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

func TestInputsAsPeopleSaveThem(t *testing.T) {
	b := serve(t)
	const lines, array, two = "[\"Zürich\"]\n[\"Oslo\"]\n", "[\n  [\"Zürich\"],\n  [\n    \"Oslo\"\n  ]\n]\n", `p=["Oslo"] p=["Zürich"]`
	for _, c := range []struct{ text, started, stderr string }{
		{text: lines, started: two},
		{text: "\ufeff" + lines, started: two},
		{text: asPowerShell(lines), started: two},
		{text: "\ufeff[\"Zürich\"]\r\n\ufeff[\"Oslo\"]", started: two},
		{text: array, started: two},
		{text: asPowerShell(array), started: two},
		{text: "\n1\r\n \r\n2\n\n", started: "p=1 p=2"},
		{text: "[1,2]\n", started: "p=[1,2]", stderr: "its array is the input of one instance"},

		{text: "", stderr: "has no inputs"},
		{text: "\ufeff\r\n", stderr: "has no inputs"},
		{text: "[\n]", stderr: "has no inputs"},
		{text: "[1]\r[2]\r", stderr: "end in a carriage return alone"},
		{text: "1\n2\n{\n", stderr: "line 3: unexpected end"},
		{text: "{\n\"a\": 1\n}\n", stderr: "write each input on one line"},
		{text: "1\n[\"Z\xfcrich\"]\n", stderr: "line 2, column 4: not UTF-8"},
		{text: "[\n1,\n\"Z\xfcrich\"]\n", stderr: "line 3, column 3: not UTF-8"},
		{text: "[\n1,\n\n{a}\n]", stderr: "item 2 of the array, from line 4, is not JSON"},
		{text: "[\n1,\n2\n", stderr: "the file ends before the array does"},
		{text: "[\n1\n]\n[\n2\n]", stderr: "line 4: there is more after the end of the array"},
	} {
		names := []string{"-", saveAs(t, filepath.Join(t.TempDir(), "in.jsonl"), c.text)}
		if runtime.GOOS != "windows" {
			names = append(names, piped(t, c.text))
		}
		for _, name := range names {
			got, code := try(t, c.text, "start", "o", "--id-prefix", "p", "--inputs", name), 0
			if c.started == "" {
				code = 2
			}
			if started := startedBy(b); got.code != code || started != c.started || !strings.Contains(got.stderr, c.stderr) {
				t.Errorf("%q in %s: started %q; %+v", c.text, name, started, got)
			}
		}
	}

	// The IDs do not depend on how the inputs were saved.
	try(t, lines, "start", "o", "--inputs", "-")
	want := startedBy(b)
	for _, text := range []string{asPowerShell(lines), array} {
		try(t, text, "start", "o", "--inputs", "-")
		if got := startedBy(b); got != want || got == "" {
			t.Errorf("%q: started %q, want %q", text, got, want)
		}
	}
}

// What the cluster would refuse of a late line is found before the first start.
func TestInputsAreCheckedFirst(t *testing.T) {
	dose.FullOnly(t, "reads large inputs")
	b := serve(t)
	large := `"` + strings.Repeat("x", history.MaxPayloadBytes-1) + `"`
	if got := try(t, "1\n"+large+"\n", "start", "o", "--inputs", "-"); !strings.Contains(got.stderr, "line 2") || got.code == 0 {
		t.Errorf("a line that is one byte too long: %+v", got)
	}
	if got := try(t, "["+large+"]", "start", "o", "--inputs", "-"); !strings.Contains(got.stderr, instances.SplitArray) || got.code == 0 {
		t.Errorf("a large array on one line: %+v", got)
	}
	prefix := strings.Repeat("p", history.MaxInstanceIDBytes-1)
	if got := try(t, "1"+strings.Repeat("\n", 9)+"2\n", "start", "o", "--inputs", "-", "--id-prefix", prefix); got.code != 2 {
		t.Errorf("the IDs are too long: %+v", got)
	}
	if got := startedBy(b); got != "" {
		t.Errorf("started %s", got)
	}
}

func TestAdviceForAnInput(t *testing.T) {
	serve(t)
	file := saveAs(t, filepath.Join(t.TempDir(), "in.json"), "1")
	for value, want := range map[string]string{file: "write @" + file, "[Oslo]": "a shell may have removed"} {
		if got := try(t, "", "start", "o", "--input", value); got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: %+v", value, got)
		}
	}
}

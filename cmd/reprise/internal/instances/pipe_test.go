package instances

import (
	"bytes"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

// endless repeats a text, and counts what is read.
type endless struct {
	text []byte
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.text[e.read%len(e.text):])
	e.read += n
	return n, nil
}

func TestEndlessLineIsRefusedEarly(t *testing.T) {
	pipe := &endless{text: bytes.Repeat([]byte("x"), 1<<16)}
	in, err := openInputs("-", pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer in.close()
	if err := in.each(func(int, []byte) error { return nil }); err == nil || !strings.Contains(err.Error(), "line 1") || pipe.read > 4*history.MaxPayloadBytes {
		t.Errorf("after %d bytes: %v", pipe.read, err)
	}
}

func TestLongPipeIsNotKeptInMemory(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	line := `"` + strings.Repeat("secret", 1000) + `"`
	const lines = 10_000
	pipe := strings.NewReader(strings.Repeat(line+"\n", lines))
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	in, err := openInputs("-", pipe)
	if err != nil {
		t.Fatal(err)
	}
	for pass := range 2 {
		count := 0
		err := in.each(func(_ int, input []byte) error {
			if string(input) == line {
				count++
			}
			return nil
		})
		if err != nil || count != lines {
			t.Fatalf("pass %d has %d lines: %v", pass, count, err)
		}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if used := int64(after.HeapAlloc) - int64(before.HeapAlloc); used > pipe.Size()/2 {
		t.Errorf("%d bytes of memory for a pipe of %d", used, pipe.Size())
	}
	in.close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

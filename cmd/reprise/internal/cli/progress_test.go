package cli

import (
	"bytes"
	"strings"
	"testing"
)

func TestProgress(t *testing.T) {
	var out bytes.Buffer
	b := NewProgressBar(&out)
	for done := range 21 {
		b.Show(done, 20, "x")
	}
	b.Show(0, 0, "")
	if lines := strings.Count(out.String(), "\n"); lines != 11 {
		t.Errorf("%d plain lines, want one a tenth:\n%s", lines, out.String())
	}
	out.Reset()
	b.Terminal = true
	b.Show(1, 2, "1 of 2 batches")
	b.Say("hello")
	b.Show(2, 2, "2 of 2 batches")
	if text := out.String(); !strings.Contains(text, "1 of 2 batches") || !strings.Contains(text, "\r\x1b[Khello\n") || !strings.HasSuffix(text, "2 of 2 batches\n") {
		t.Errorf("on a terminal: %q", text)
	}
}

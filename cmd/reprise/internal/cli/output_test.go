package cli

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
)

func TestEscapes(t *testing.T) {
	const text = "ü\uFFFD👩\u200d💻\x1b[2J\u009b\x7f\u202e\u2028\r\n\t\xc3"
	const start = "ü\uFFFD👩\u200d💻" + `\u001b[2J\u009b\u007f\u202e\u2028`
	var log bytes.Buffer
	fmt.Fprint(Guarded{Raw: &log}, text)
	for _, c := range []struct{ got, want Layout }{
		{Sprintf("%v\t%-3s|%*d\n", errors.New(text), "a", 3, 7), start + `\r\n\t\xc3` + "\ta  |  7\n"},
		{Sprintf("%s", Indented(text, "> ")), start + "\n>     " + `\xc3`},
		{Layout(log.String()), start + `\r` + "\n\t" + `\xc3`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

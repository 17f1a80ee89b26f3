package instances

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// An import that release 0.3 has begun must go on under the same IDs, also if output would escape its lines.
func TestStartManyKeepsItsPrefix(t *testing.T) {
	in, err := openInputs("-", strings.NewReader("{\"name\":\"\u200fשלום\"}\n[1,\t2]\n"))
	if err != nil {
		t.Fatal(err)
	}
	m := manyStarts{name: "hello", in: in}
	const want = "74bdb7379a68-" // as release 0.3 prints it
	if _, err := m.check(&cli.Program{}); err != nil || m.prefix != want {
		t.Errorf("got the prefix %q, want %q: %v", m.prefix, want, err)
	}
}

// The IDs depend only on the content, so that the command can be repeated.
func TestManyStartsHaveStableIDs(t *testing.T) {
	ids := map[string]bool{}
	for _, content := range []string{"1\n2\n", "1\n2\n", "1\n3\n"} {
		in, err := openInputs("-", strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		m := manyStarts{name: "o", in: in}
		if n, err := m.check(&cli.Program{}); n != 2 || err != nil {
			t.Fatalf("%d inputs, %v", n, err)
		}
		ids[m.prefix] = true
	}
	if len(ids) != 2 {
		t.Errorf("prefixes %v, want two", ids)
	}
}

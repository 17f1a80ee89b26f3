package instances

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/userfile"
)

// FuzzInputs checks that a text which is read as an array has the items that package json finds in it, and that
// all other texts have their lines.
func FuzzInputs(f *testing.F) {
	for _, seed := range []string{"1\r\n\n[2]", "[\n1, {\"a\": [2]}\n]\n", "[\n1,]", "[\n1] 2", "[\n1}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, file string) {
		in, err := openInputs("-", strings.NewReader(file))
		if err != nil {
			if !strings.Contains(file, "\r") {
				t.Fatal(err)
			}
			return
		}
		var got, want []string
		err = in.each(func(number int, input []byte) error {
			got = append(got, fmt.Sprint(number, " ", string(input)))
			return nil
		})
		text, wantErr := userfile.Read(strings.NewReader(file), 2*len(file))
		items := bytes.Split(text, []byte("\n"))
		if in.array && wantErr == nil {
			var raw []json.RawMessage
			wantErr, items = json.Unmarshal(text, &raw), nil
			for _, item := range raw {
				var compact bytes.Buffer
				if err := json.Compact(&compact, item); err != nil {
					t.Fatal(err)
				}
				items = append(items, compact.Bytes())
			}
		}
		for i, item := range items {
			if item = bytes.TrimSpace(item); len(item) > 0 {
				want = append(want, fmt.Sprint(i+1, " ", string(item)))
			}
		}
		if (err == nil) != (wantErr == nil) || err == nil && !slices.Equal(got, want) {
			t.Fatalf("got %q, %v; want %q, %v", got, err, want, wantErr)
		}
	})
}

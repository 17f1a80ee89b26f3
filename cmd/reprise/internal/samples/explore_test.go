//go:build long

package samples

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

func TestExploreHello(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Bind(x.Registry, Config{})
		if out, ok := exploretest.Execute(x, Hello, []string{"Tokyo", "Rome"}); ok {
			x.Equal(out, "[Hello, Tokyo! Hello, Rome!]")
		}
	})
}

func TestExploreWordCount(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name+" word"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	exploretest.Run(t, func(x *exploretest.Trial) {
		Bind(x.Registry, Config{Pace: time.Second})
		if out, ok := exploretest.Execute(x, WordCount, WordCountInput{Dir: dir}); ok {
			x.Equal(out, "{2 4 [{word 2} {a 1} {b 1}]}")
		}
	})
}

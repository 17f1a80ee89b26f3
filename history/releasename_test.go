package history_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

var releaseNames = map[string][]string{
	"v2": {
		"v2", "v2\n", "v2\r\n", " v2 \n\n", "\ufeffv2", "v2\u00a0", "v\u200b2", "\"v2\" \r\n", "'v2'", "“v2”", "v2\r\n\x1a",
		"\xff\xfev\x002\x00\r\x00\n\x00", "\xfe\xff\x00v\x002\x00\n", "v\x002\x00\n\x00",
	},
	"V2":           {"V2"},
	"März 2":       {"März\r\n2\r\n", "\xff\xfeM\x00\xe4\x00r\x00z\x00\t\x002\x00"},
	"0123456789ab": {"0123456789abcdef0123456789abcdef01234567\n"},
	"":             {"", "\n", `""`},

	strings.Repeat("x", 128) + "…": {strings.Repeat("x", 200)},
}

func TestReleaseNames(t *testing.T) {
	for want, forms := range releaseNames {
		for _, form := range forms {
			if got := history.ReleaseName(form); got != want {
				t.Errorf("%q is read as %q, want %q", form, got, want)
			}
			if err := (history.Canary{Release: form}).Check(); (err != nil) != (want == "") {
				t.Errorf("the canary %q: %v", form, err)
			}
		}
	}
}

func TestACanaryThatWasStoredAsTypedKeepsItsWorkers(t *testing.T) {
	var c history.Canary
	if err := json.Unmarshal([]byte(`{"release":"v2\n","percent":1}`), &c); err != nil || c.Percent != 1 || !c.Has(&history.GoWorker{Program: "v2\n"}) {
		t.Errorf("%+v, %v", c, err)
	}
}

// A name passes several programs, and each one reads it.
func FuzzReleaseName(f *testing.F) {
	for _, forms := range releaseNames {
		for _, form := range forms {
			f.Add(form)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if name := history.ReleaseName(text); history.ReleaseName(name) != name || !utf8.ValidString(name) {
			t.Errorf("%q is read as %q, and that as %q", text, name, history.ReleaseName(name))
		}
	})
}

func TestAUsualReleaseNameCostsNoMemory(t *testing.T) {
	for _, name := range []string{"v1.4.2\n", "0123456789abcdef0123456789abcdef"} {
		if n := testing.AllocsPerRun(100, func() { history.ReleaseName(name) }); n > 0 {
			t.Errorf("%q needs %v allocations", name, n)
		}
	}
}

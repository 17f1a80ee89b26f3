package fleet

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestMisnamed(t *testing.T) {
	for names, want := range map[[2]string]bool{
		{"v2", "V2"}: true, {"2.1", "v2.1"}: true, {"0123abc", "0123abcdef01"}: true,
		{"0123abcdef01", "0123abc"}: true, {"release-1", "release-10"}: false, {"0123abc", "0123abc-fix"}: false,
		{"v2", "v2"}: false, {"v2", "v1"}: false, {"v2", "v21"}: false, {"", "v"}: false,
	} {
		r := history.Releases{Canary: history.Canary{Release: names[0]}, All: []history.ReleaseUse{{Release: names[1], Workers: 1}}}
		if got := Misnamed(r); (got != "") != want {
			t.Errorf("the canary and the workers %q: %q", names, got)
		}
	}
}

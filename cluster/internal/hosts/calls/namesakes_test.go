package calls

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestTwoBuildsWithOneNameAreLoggedOnce(t *testing.T) {
	build := func(name, fields string) Host {
		return Host{Hub: "shop", Code: name, Release: name, Inputs: history.Inputs{Messages: map[string]string{"paid": fields}}}
	}
	for _, c := range []struct {
		other Host
		want  int
	}{{build("v1", ".cents"), 0}, {build("v2", ".cents .coupon"), 0}, {build("v1", ".cents .coupon"), 1}} {
		var log strings.Builder
		f := newFleet(t)
		f.router.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		f.router.cfg.Hosts = func() []Host { return []Host{build("v1", ".cents"), c.other, c.other} }
		f.router.Changed()
		f.router.Changed()
		if got := strings.Count(log.String(), "release=v1 type_of=paid"); got != c.want {
			t.Errorf("beside %+v, the log has %q; want %d warnings", c.other, log.String(), c.want)
		}
	}
}

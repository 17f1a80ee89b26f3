package instances

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestCodeShowsSchedules(t *testing.T) {
	var out strings.Builder
	err := printCodeUses(&cli.Program{Stdout: &out}, []history.CodeUse{{Name: "a", Version: "1", Schedules: 2}})
	if want := "NAME  VERSION  OPEN  PARKED  SCHEDULES\na     1        0     0       2\n"; err != nil || out.String() != want {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestCodeShowsEditions(t *testing.T) {
	var out strings.Builder
	err := printCodeUses(&cli.Program{Stdout: &out}, []history.CodeUse{
		{Name: "a", Open: 6, Edition2: 3, NoEdition: 1}, {Name: "b", Open: 2, Edition2: 1, NoEdition: 1}, {Name: "c", Open: 1}, {Name: "d", Open: 1, NoEdition: 1},
	})
	const want = `NAME  VERSION  OPEN  PARKED  EDITIONS
a     -        6     0       0 or 1 (2 open), 2 (3 open)
b     -        2     0       2
c     -        1     0       0 or 1
d     -        1     0       -
`
	if err != nil || out.String() != want {
		t.Errorf("%v\n%s", err, &out)
	}
}

package instances

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

func TestCodeShowsSchedules(t *testing.T) {
	var out strings.Builder
	err := printCodeUses(&cli.Program{Stdout: &out}, []history.CodeUse{{Name: "a", Version: "1", Open: 1, Edition2: 1, Schedules: 2}})
	if want := "NAME  VERSION  OPEN  PARKED  SCHEDULES\na     1        1     0       2\n"; err != nil || out.String() != want {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestCodeCountsOldRules(t *testing.T) {
	var out strings.Builder
	err := printCodeUses(&cli.Program{Stdout: &out}, []history.CodeUse{
		{Name: "a", Open: 6, Edition2: 3, NoEdition: 1}, {Name: "b", Open: 2, Edition2: 1, NoEdition: 1}, {Name: "c", Open: 1}, {Name: "d", Open: 1, NoEdition: 1},
	})
	const want = `NAME  VERSION  OPEN  PARKED  OLD RULES
a     -        6     0       2
b     -        2     0       0
c     -        1     0       1
d     -        1     0       0
`
	if err != nil || out.String() != want {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestCodeCountsOldRulesForPrograms(t *testing.T) {
	for want, use := range map[bool]history.CodeUse{true: {Open: 3, Edition2: 1}, false: {Open: 3, Edition2: 3}} {
		text, err := json.Marshal(codeUsesJSON([]history.CodeUse{use}))
		if err != nil || strings.Contains(string(text), "oldRules") != want || want && !strings.Contains(string(text), `"oldRules":2`) {
			t.Errorf("%s, %v", text, err)
		}
	}
}

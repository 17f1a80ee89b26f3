package shell

import (
	"os/exec"
	"strings"
	"testing"
)

func TestJoin(t *testing.T) {
	got := Join([]string{"reprise", "@account@bob", "a:1,b:2", "", "two words", "a$(b)c", "it's"})
	if want := `reprise @account@bob a:1,b:2 '' 'two words' 'a$(b)c' 'it'\''s'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCommand(t *testing.T) {
	for id, want := range map[string]string{
		"a=b":     `reprise job show a=b --task-hub 'my hub'`,
		"=a":      `reprise job show '=a' --task-hub 'my hub'`,
		"--all":   `reprise job show --task-hub 'my hub' -- --all`,
		"ü\x1b1'": `reprise job show $'ü\0331\'' --task-hub 'my hub'`,
	} {
		if got := Command("reprise job show", []string{id}, "--task-hub", "my hub"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestBashReadsTheSameWords(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	words := []string{"a b", "~", "{a,b}", "*", "!x", "$HOME", "it's\\\n", "\t\r\x1b[2J7", "\u202eü\u009b", "M\xc3", "\uFFFD"}
	line := Join(words)
	got, err := exec.Command(bash, "-c", `printf '%s|' `+line).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(got) != want || strings.ContainsFunc(line, unprintable) {
		t.Errorf("%q printed %q, want %q: %v", line, got, want, err)
	}
}

package shell

import "testing"

func TestJoin(t *testing.T) {
	got := Join([]string{"reprise", "@account@bob", "a:1,b:2", "", "two words", "a$(b)c", "it's"})
	if want := `reprise @account@bob a:1,b:2 '' 'two words' 'a$(b)c' 'it'\''s'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

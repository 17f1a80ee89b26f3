package history

import (
	"strings"
	"testing"
)

// Failures that differ only in numbers and IDs are in one group, and the text of the group finds them.
func TestFailureGroup(t *testing.T) {
	for _, c := range []struct {
		failure Failure
		want    string
	}{
		{Failure{Message: "order o-17: no stock"}, "order o-#: no stock"},
		{Failure{Message: "no answer from 10.0.0.1:4001 after 3 s\ndetails"}, "no answer from # after # s"},
		{Failure{Message: "payment 3fa85f64-5717-4562-b3fc-2c963f66afa6 is unknown"}, "payment # is unknown"},
		{Failure{Type: FailurePanic, Message: "index out of range [5] with length 3"}, "panic: index out of range [#] with length #"},
		{Failure{Message: "order 503: HTTP 402 after 500 ms"}, "order #: HTTP 402 after # ms"},
		{Failure{Message: "POST /pay/17: 503"}, "POST /pay/#: 503"},
		{Failure{Message: "the bank sent 502 Bad Gateway"}, "the bank sent 502 Bad Gateway"},
		{Failure{Message: "convert 9.png: exit status 137"}, "convert #: exit status 137"},
		{Failure{Message: "duplicate key (SQLSTATE 23505)"}, "duplicate key (SQLSTATE 23505)"},
		{Failure{Message: "dial: 400.1.2.3:443"}, "dial: #"},
		{Failure{Message: "pay: no", Inner: []*Failure{{Message: "no", Activity: &FailedActivity{Name: "charge2"}}}}, `pay: no (activity "charge2")`},
		{Failure{Message: "Größe fehlt"}, "Größe fehlt"},
		{Failure{Type: "*shop.Error"}, "*shop.Error"},
		{Failure{Message: strings.Repeat("x", 5000)}, strings.Repeat("x", 200) + "…"},
		{Failure{Message: "bad \xff"}, "bad \uFFFD"},
	} {
		got := c.failure.Group()
		if got != c.want {
			t.Errorf("%q is in group %q, want %q", c.failure.Message, got, c.want)
		}
		if !c.failure.Mentions(got) {
			t.Errorf("group %q does not find %q", got, c.failure.Message)
		}
	}
}

func TestFailureMentions(t *testing.T) {
	f := &Failure{Type: "*fmt.wrapError", Message: "Order 7: declined", Inner: []*Failure{{Type: FailurePanic, Message: "nil map"}}}
	for text, want := range map[string]bool{
		"order 7": true, "DECLINED": true, "wraperror": true, "panic: nil": true, "order 8": false, "order #": true, "": true,
	} {
		if got := f.Mentions(text); got != want {
			t.Errorf("the failure mentions %q: %t", text, got)
		}
	}
	f = &Failure{Message: "HTTP 503", Activity: &FailedActivity{Name: "charge"}}
	for text, want := range map[string]bool{
		"HTTP #": true, "HTTP 402": false, `HTTP 503 (activity "charge")`: true, `HTTP 503 (activity "ship")`: false, "charge": false,
	} {
		if got := f.Mentions(text); got != want {
			t.Errorf("the failure of an activity mentions %q: %t", text, got)
		}
	}
	if (*Failure)(nil).Mentions("") {
		t.Error("no failure mentions something")
	}
}

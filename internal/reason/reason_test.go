package reason

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEachTextIsReadAsItsCode(t *testing.T) {
	for _, r := range table {
		if r.code == NoKey {
			r.within = LacksLocal
		}
		for _, form := range r.texts {
			text := fill(form, "x")
			if got := Read(r.within, text); got.Code != r.code || fill(form, got.Subject) != text {
				t.Errorf("%q of %s is read as %v", text, r.code, got)
			}
		}
	}
}

func TestTextsOfEarlierReleases(t *testing.T) {
	for _, c := range []struct {
		known  Code
		text   string
		want   Reason
		person bool
	}{
		{Unbound, `no node binds the name: "agnet" is not bound`, Reason{UnknownName, `"agnet"`}, true},
		{Unbound, "no node binds the name with code that has passed preflight", Reason{Withheld, ""}, true},
		{Unbound, "worker host:7 is busy", Reason{WorkerBusy, "host:7"}, false},
		{Unbound, "its workers are busy, or do not answer", Reason{WorkersBusy, ""}, false},
		{Unbound, "its workers do not answer", Reason{WorkersSilent, ""}, true},
		{Stuck, "held, because it may end the process", Reason{EndsProcess, ""}, true},
		{CodecFails, "decode int: the payload key is missing: its ID is 0a", Reason{NoKey, "0a"}, true},
		{ActivityUnbound, "no node runs it: no node that binds it has the labels gpu=yes", Reason{NoLabels, "gpu=yes"}, true},
		{ActivityUnbound, "it can run only on drained nodes: a, b", Reason{ActivityDrained, "a, b"}, true},
		{LacksOperation, "decode int: the payload key is missing: its ID is 0a; the operation fails at noon", Reason{NoKey, "0a"}, true},
		// The words of users decide nothing.
		{Panicked, "panic: the payload key is missing: its ID is 0a", Reason{Panicked, ""}, true},
		{Mismatch, "the code does: the payload key is missing", Reason{Mismatch, ""}, true},
		{LacksOperation, `no node binds operation "the payload key is missing"`, Reason{LacksOperation, ""}, true},
		{Unbound, "worker w failed: the payload key is missing", Reason{WorkerRefused, "w failed: the payload key is missing"}, true},
		{Unbound, `no node binds the name: "bill: monthly" is not bound`, Reason{UnknownName, `"bill: monthly"`}, true},
		{Unbound, "worker w failed: the database is busy", Reason{WorkerRefused, "w failed: the database is busy"}, true},
		{Panicked, "its workers are busy", Reason{Panicked, ""}, true},
	} {
		if got := Read(c.known, c.text); got != c.want || got.Code.NeedsPerson() != c.person {
			t.Errorf("%q is %v, and needs a person: %v", c.text, got, got.Code.NeedsPerson())
		}
	}
}

func TestMetricLabelsStay(t *testing.T) {
	for code, want := range map[Code]string{
		Unbound: "unbound", NoWorker: "unbound", Mismatch: "nondeterministic", Stuck: "stuck", EndsProcess: "ends-process", Unrecordable: "unrecordable",
		NoRoom: "crowded", LacksLocal: "incomplete", Panicked: "panicked", CodecFails: "codec", MemoryTooSmall: "memory", WorkersFull: "",
	} {
		if got := code.Label(); got != want {
			t.Errorf("%s has the label %q, want %q", code, got, want)
		}
	}
}

func TestSentences(t *testing.T) {
	for code, c := range map[Code]struct{ text, want string }{
		EndsProcess:    {"held, because it may end the process: twice", "quarantined, because it may end the process: twice"},
		UnknownVersion: {`no node binds the name: version "2" of "a" is not bound`, `version "2" of "a" is not bound`},
		Panicked:       {"held, because it may end the process", "held, because it may end the process"},
	} {
		if got := code.With().Sentence(c.text); got != c.want {
			t.Errorf("%s says %q, want %q", code, got, c.want)
		}
	}
}

func TestReferenceAgreesWithTheTable(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/reason-codes.md")
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|[^|]+\\| (yes|no) \\|(?: `([a-z-]+)`)?")
	var listed []Code
	for section := range strings.SplitSeq(string(page), "\n## ") {
		_, labelOfAll, _ := strings.Cut(section, "with the metric label `")
		labelOfAll, _, _ = strings.Cut(labelOfAll, "`")
		for _, m := range line.FindAllStringSubmatch(section, -1) {
			code := Code(m[1])
			listed = append(listed, code)
			if code.row().code == "" || code.NeedsPerson() != (m[2] == "yes") || code.Label() != cmp.Or(m[3], labelOfAll) {
				t.Errorf("the page says %q, and the table %+v", m[0], code.row())
			}
		}
	}
	for _, r := range table {
		if !slices.Contains(listed, r.code) {
			t.Errorf("the page lacks %s", r.code)
		}
	}
}

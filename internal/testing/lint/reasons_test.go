package lint

import "testing"

func TestSearchesInReasons(t *testing.T) {
	const head = "\npackage p\nvar _ = "
	for _, code := range []string{
		`strings.Contains(c.Reason, "busy")`, `strings.HasPrefix(reason, "worker ")`, `strings.Cut(rec.Parked.Reason[i:], ", ")`,
		`strings.HasPrefix(t.Title, "no node")`, `busy.MatchString(m.GetReason())`,
	} {
		expect(t, tree(t, "why/a.go"+head+code, "why/a_test.go"+head+code, "internal/reason/a.go"+head+code).checkReasons(),
			"why/a.go:2: do not search the words of a reason; decide by its code (internal/reason)")
	}
	expect(t, tree(t, "why/a.go"+head+`strings.Cut(in.Parked, "\n")`, "why/b.go"+head+`strings.Cut(rec.Parked.Name, "/")`).checkReasons())
}

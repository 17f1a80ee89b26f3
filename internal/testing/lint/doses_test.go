package lint

import (
	"reflect"
	"testing"
)

func TestDosedPackages(t *testing.T) {
	const head = "\npackage p\nimport \"M/internal/testing/dose\"\n"
	got, found := tree(t,
		"e2e/a_test.go"+head+"func TestA(t *T) { dose.FullOnly(t) }\nfunc TestQuick(t *T) {} // dose.Of\n",
		"e2e/main_test.go\npackage p\nimport \"M/internal/testing/heavy\"\n",
		"examples/bank/a_test.go"+head+"import \"M/examples/helper\"\nfunc TestB(t *T) { t.Run(func() { dose.Full() }) }\n",
		"examples/helper/a.go\npackage p\nimport \"M/internal/testing/heavy\"\n",
		"raftlog/a_test.go"+head+"func TestC(t *T) { dose.Of[int](1, 2) }\n",
		"raftlog/sub/a_test.go\npackage p\nfunc TestVariable(t *T) { dose.Full() }\n",
		"raftlog/z_test.go"+head+"func FuzzD(f *F) { dose.Full() }\n",
	).DosedPackages()
	expect(t, found)
	want := []DosedPackage{
		{Dir: "e2e", Tests: []string{"TestA"}, Heavy: true},
		{Dir: "examples/bank", Tests: []string{"TestB"}, Heavy: true},
		{Dir: "raftlog", Tests: []string{"TestC", "FuzzD"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestDoseOutsideOfATest(t *testing.T) {
	const lost = ":3: make test-long cannot find this use of internal/testing/dose; move it into the body of a Test or Fuzz function"
	for _, c := range []struct{ file, code string }{
		{"e2e/a_test.go", "func start(t *T) { dose.FullOnly(t) }"},
		{"e2e/a_test.go", `var kills = flag.Int("kills", dose.Of(1, 15), "")`},
		{"e2e/a_test.go", "func TestMain(m *M) { dose.Full() }"},
		{"e2e/a_test.go", "func (s suite) TestA(t *T) { dose.Full() }"},
		{"e2e/a.go", "func TestA(t *T) { dose.Full() }"},
	} {
		expect(t, tree(t, c.file+"\npackage p\nimport \"M/internal/testing/dose\"\n"+c.code).checkDoses(), c.file+lost)
	}
	expect(t, tree(t, "e2e/a_test.go\npackage p\nimport . \"M/internal/testing/dose\"\n").checkDoses(),
		"e2e/a_test.go:2: import internal/testing/dose under its own name")
}

func TestLongTagSelectsAllTests(t *testing.T) {
	const code = "\n//go:build long && unix\n\npackage p\nfunc TestA(t *T) {}\nfunc Example() {}\nfunc helper() {}\nfunc TestMain(m *M) {}\n"
	got, found := tree(t, "e2e/a_test.go"+code).DosedPackages()
	expect(t, found)
	if want := []DosedPackage{{Dir: "e2e", Tests: []string{"TestA", "Example"}}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

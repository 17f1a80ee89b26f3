package golangci

import (
	"testing"

	"github.com/golangci/plugin-module-register/register"

	"github.com/reprise-run/reprise/reprisevet"
)

func TestPluginHasTheDocumentedName(t *testing.T) {
	build, err := register.GetPlugin("reprisevet")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := build(map[string]any{"strict": true}); err == nil {
		t.Error("an unknown setting was accepted")
	}
	p, err := build(nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := p.BuildAnalyzers(); err != nil || len(got) != 1 || got[0] != reprisevet.Analyzer {
		t.Errorf("got the analyzers %v, %v; want reprisevet", got, err)
	}
}

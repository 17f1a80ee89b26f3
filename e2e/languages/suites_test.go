//go:build long

package languages

import "testing"

func TestTypeScript(t *testing.T) { t.Log(succeed(t, npm(t, "typescript", "test"))) }

func TestTypeScriptExample(t *testing.T) { t.Log(succeed(t, npm(t, "examples/typescript", "test"))) }

// The settings in pyproject.toml add the tests of examples/python.
func TestPython(t *testing.T) {
	t.Log(succeed(t, python(t, "python", "-m", "pytest", "-q", "-p", "no:cacheprovider")))
}

//go:build long

package languages

import "testing"

// The flag leaves out the build, which would delete typescript/dist while other tests use it.
func TestTypeScript(t *testing.T) {
	t.Log(succeed(t, npm(t, "typescript", "test", "--ignore-scripts")))
}

func TestTypeScriptExample(t *testing.T) { t.Log(succeed(t, npm(t, "examples/typescript", "test"))) }

// The settings in pyproject.toml add the tests of examples/python.
func TestPython(t *testing.T) {
	t.Log(succeed(t, python(t, "python", "-m", "pytest", "-q", "-p", "no:cacheprovider")))
}

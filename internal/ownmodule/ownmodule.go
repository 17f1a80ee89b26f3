package ownmodule

import (
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
)

var build = sync.OnceValue(func() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
})

// Declares reports whether a type, or the one to which it points, is of package main or of the program's own module.
func Declares(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return isOwn(t.PkgPath(), build())
}

// isOwn goes by the innermost module with the package. A dependency without a version is of the same workspace, or it
// is the module around "go build main.go".
func isOwn(pkg string, info *debug.BuildInfo) bool {
	if pkg == "main" || pkg == "command-line-arguments" {
		return true
	}
	pkg = strings.TrimSuffix(pkg, "_test") + "/"
	innermost := &debug.Module{}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if len(m.Path) > len(innermost.Path) && strings.HasPrefix(pkg, m.Path+"/") {
			innermost = m
		}
	}
	return innermost == &info.Main || innermost.Version == "(devel)"
}

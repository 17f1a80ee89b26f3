package ownmodule

import (
	"io/fs"
	"reflect"
	"runtime/debug"
	"testing"
)

func TestOwnPackages(t *testing.T) {
	info := &debug.BuildInfo{
		Main: debug.Module{Path: "example.com/shop", Version: "v1.2.0"},
		Deps: []*debug.Module{{Path: "example.com/shop/sdk", Version: "v0.3.0"}, {Path: "example.com/shared", Version: "(devel)"}},
	}
	for pkg, want := range map[string]bool{
		"main": true, "example.com/shop": true, "example.com/shop_test": true, "example.com/shop/pay": true, "example.com/shared/codes": true,
		"": false, "net/http": false, "example.com/shopping": false, "example.com/shop/sdk/v": false,
	} {
		if got := isOwn(pkg, info); got != want {
			t.Errorf("%q: got %v, want %v", pkg, got, want)
		}
	}
}

func TestATestKnowsItsModule(t *testing.T) {
	type own struct{}
	if !Declares(reflect.TypeFor[*own]()) || Declares(reflect.TypeFor[*fs.PathError]()) {
		t.Errorf("types are confused; the module is %q", build().Main.Path)
	}
}

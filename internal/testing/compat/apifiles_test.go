package compat

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// api has the export data of each package of the module, by import path.
type api map[string][]byte

// readAPI checks the types of the source in dir, which takes seconds. "apidiff -w" would compile it for minutes.
func readAPI(t *testing.T, dir string) api {
	t.Helper()
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps,
		Dir:  dir, Env: append(os.Environ(), "CGO_ENABLED=0"),
	}, "./...")
	if err != nil || len(loaded) == 0 || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("load the %d packages in %s: %v", len(loaded), dir, err)
	}
	all := api{}
	for _, p := range loaded {
		var data bytes.Buffer
		if err := gcexportdata.Write(&data, p.Fset, p.Types); err != nil {
			t.Fatal(err)
		}
		all[p.PkgPath] = data.Bytes()
	}
	return all
}

// ofModule returns a file like that of "apidiff -m -w".
func (a api) ofModule(t *testing.T) string {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	add := func(name string, data []byte) (err error) {
		var entry io.Writer
		if entry, err = w.Create(name); err == nil {
			_, err = entry.Write(data)
		}
		return err
	}
	err := add("module", []byte(module))
	for pkg, data := range a {
		err = errors.Join(err, add(pkg+".x", data))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return fileWith(t, archive.Bytes())
}

// ofPackage returns a file like that of "apidiff -w".
func (a api) ofPackage(t *testing.T, dir string) string {
	pkg := module + "/" + dir
	if a[pkg] == nil {
		t.Fatalf("there is no package %s", pkg)
	}
	return fileWith(t, append([]byte(pkg+"\n"), a[pkg]...))
}

func fileWith(t *testing.T, data []byte) string {
	file := filepath.Join(t.TempDir(), "api")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

const (
	summary = "The command reprise: durable orchestrations on a cluster of equal nodes"
	license = "Apache-2.0"
)

// system has the names that npm and pip use for a target of Go.
type system struct {
	os, cpu string // process.platform and process.arch of Node.js
	wheel   string // platform tags, joined by dots
	program string
}

// On Linux the program is static, so it fits glibc and musl. The version of macOS is the oldest that Go supports.
var systems = map[string]system{
	"linux/amd64":   {"linux", "x64", "manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64", "reprise"},
	"linux/arm64":   {"linux", "arm64", "manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64", "reprise"},
	"darwin/amd64":  {"darwin", "x64", "macosx_12_0_x86_64", "reprise"},
	"darwin/arm64":  {"darwin", "arm64", "macosx_12_0_arm64", "reprise"},
	"windows/amd64": {"win32", "x64", "win_amd64", "reprise.exe"},
}

// release says what goes into the packages.
type release struct {
	version string
	created time.Time // of all files
	out     string
	sdk     string // the directory of the package for TypeScript or Python; empty: none
	builds  []build
}

// build is the program for one system.
type build struct {
	system
	dir string
}

// file is an entry of a package.
type file struct {
	name string
	mode fs.FileMode
	data []byte
}

func main() {
	var r release
	kind := flag.String("kind", "", "npm or wheel")
	flag.StringVar(&r.version, "version", "", "semantic `version` of the program")
	created := flag.Int64("time", 0, "time of the commit, in Unix `seconds`")
	flag.StringVar(&r.out, "o", "", "`directory` to write to")
	flag.StringVar(&r.sdk, "sdk", "", "`directory` of the package for TypeScript, built, or of that for Python")
	flag.Parse()
	write := map[string]func(release) error{"npm": writeNPM, "wheel": writeWheels}[*kind]
	if write == nil || r.version == "" || *created == 0 || r.out == "" || flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "bundle: -kind npm or wheel, -version, -time, -o and TARGET=FILES are needed")
		os.Exit(2)
	}
	r.created = time.Unix(*created, 0).UTC()
	for _, arg := range flag.Args() {
		target, dir, _ := strings.Cut(arg, "=")
		if s, ok := systems[target]; ok {
			r.builds = append(r.builds, build{s, dir})
		} else { // its archive is still of use
			fmt.Fprintf(os.Stderr, "bundle: made no %s package for the unknown system %s\n", *kind, target)
		}
	}
	if len(r.builds) == 0 {
		return
	}
	if err := write(r); err != nil {
		fmt.Fprintf(os.Stderr, "bundle: write %s packages: %v\n", *kind, err)
		os.Exit(1)
	}
}

// read returns the program and the licences.
func (b build) read() (program []byte, licenses []file, err error) {
	dir := os.DirFS(b.dir)
	program, errProgram := fs.ReadFile(dir, b.program)
	licenses, errLicenses := readFiles(dir, "LICENSE", "licenses")
	if err := errors.Join(errProgram, errLicenses); err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", b.dir, err)
	}
	return program, licenses, nil
}

// readFiles returns the files at and below the roots, in a fixed order.
func readFiles(dir fs.FS, roots ...string) (files []file, err error) {
	for _, root := range roots {
		err := fs.WalkDir(dir, root, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := fs.ReadFile(dir, name)
			files = append(files, file{name, 0o644, data})
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

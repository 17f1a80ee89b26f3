package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/base64"
	"encoding/csv"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

const wheelName = "reprise-cli"

// writeWheels writes a wheel for each system. The program is its only script, so pip puts it on the PATH, and no Python
// runs when it is called.
func writeWheels(r release) error {
	version, err := pythonVersion(r.version)
	if err != nil {
		return err
	}
	for _, b := range r.builds {
		program, licenses, err := b.read()
		if err != nil {
			return err
		}
		w := wheel{name: wheelName, version: version, summary: summary, platforms: b.wheel, licenses: licenses}
		w.files = []file{{w.base() + ".data/scripts/" + b.program, 0o755, program}}
		if err := r.writeWheel(w); err != nil {
			return err
		}
	}
	if r.sdk == "" {
		return nil
	}
	return r.writePython(version)
}

// wheel is the content of one file for pip.
type wheel struct {
	name, version, summary string
	platforms              string // tags, joined by dots
	headers                string // more lines of the metadata
	readme, entryPoints    []byte // may be nil
	files, licenses        []file
}

func (w wheel) base() string { return strings.ReplaceAll(w.name, "-", "_") + "-" + w.version }

func (r release) writeWheel(w wheel) error {
	info, files := w.base()+".dist-info/", w.files
	metadata := fmt.Appendf(nil, "Metadata-Version: 2.4\nName: %s\nVersion: %s\nSummary: %s\nLicense: %s\n%s", w.name, w.version, w.summary, license, w.headers)
	for _, l := range w.licenses {
		metadata = fmt.Appendf(metadata, "License-File: %s\n", l.name)
		files = append(files, file{info + "licenses/" + l.name, l.mode, l.data})
	}
	if w.readme != nil {
		metadata = fmt.Appendf(metadata, "Description-Content-Type: text/markdown\n\n%s", w.readme)
	}
	if w.entryPoints != nil {
		files = append(files, file{info + "entry_points.txt", 0o644, w.entryPoints})
	}
	about := fmt.Appendf(nil, "Wheel-Version: 1.0\nGenerator: make dist\nRoot-Is-Purelib: %t\n", w.platforms == "any")
	for platform := range strings.SplitSeq(w.platforms, ".") {
		about = fmt.Appendf(about, "Tag: py3-none-%s\n", platform)
	}
	files = append(files, file{info + "METADATA", 0o644, metadata}, file{info + "WHEEL", 0o644, about})
	list, err := record(info+"RECORD", files)
	if err != nil {
		return err
	}
	return r.writeZip(w.base()+"-py3-none-"+w.platforms+".whl", append(files, list))
}

var (
	// The pattern takes a release, a named pre-release, and the version of an untagged commit.
	semanticVersion = regexp.MustCompile(`^(\d+\.\d+\.\d+)(?:-(alpha|beta|rc)\.?(0|[1-9]\d*)|-(\d{14})\.(g[0-9a-f]+(?:\.dirty)?))?$`)
	preReleases     = map[string]string{"alpha": "a", "beta": "b", "rc": "rc"}
)

// pythonVersion returns the normal form of PEP 440 that sorts like the semantic version.
func pythonVersion(version string) (string, error) {
	m := semanticVersion.FindStringSubmatch(version)
	if m == nil {
		return "", fmt.Errorf("the version %s has no form for Python; use a tag like v1.2.3 or v1.2.3-rc.1, or set PACKAGES without wheel", version)
	}
	base, phase, number, stamp, commit := m[1], m[2], m[3], m[4], m[5]
	if stamp != "" {
		return base + ".dev" + stamp + "+" + commit, nil
	}
	return base + preReleases[phase] + number, nil
}

// record returns the file that lists all files of a wheel, and itself without a hash.
func record(name string, files []file) (file, error) {
	var rows [][]string
	for _, f := range files {
		sum := sha256.Sum256(f.data)
		rows = append(rows, []string{f.name, "sha256=" + base64.RawURLEncoding.EncodeToString(sum[:]), strconv.Itoa(len(f.data))})
	}
	var text bytes.Buffer
	err := csv.NewWriter(&text).WriteAll(append(rows, []string{name, "", ""}))
	return file{name, 0o644, text.Bytes()}, err
}

func (r release) writeZip(name string, files []file) error {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, f := range files {
		if err := r.addToZip(archive, f); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, name), packed.Bytes(), 0o644)
}

// addToZip compresses first, so that the sizes stand before the data. Zip.Writer would put them behind it, which
// programs that read a wheel as a stream may refuse.
func (r release) addToZip(archive *zip.Writer, f file) error {
	var compressed bytes.Buffer
	compressor, err := flate.NewWriter(&compressed, flate.DefaultCompression)
	if err != nil {
		return err
	}
	_, err = compressor.Write(f.data)
	if err := errors.Join(err, compressor.Close()); err != nil {
		return err
	}
	header, err := zip.FileInfoHeader((&tar.Header{Mode: int64(f.mode), Size: int64(len(f.data)), ModTime: r.created}).FileInfo())
	if err != nil {
		return err
	}
	const version, utf8Name = 20, 0x800 // Deflate came with version 2.0 of the format
	header.Name, header.Flags, header.Method = f.name, utf8Name, zip.Deflate
	header.ReaderVersion, header.CreatorVersion = version, header.CreatorVersion|version
	header.CRC32, header.CompressedSize64 = crc32.ChecksumIEEE(f.data), uint64(compressed.Len())
	entry, err := archive.CreateRaw(header)
	if err != nil {
		return err
	}
	_, err = compressed.WriteTo(entry)
	return err
}

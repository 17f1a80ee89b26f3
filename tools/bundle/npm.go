package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	_ "embed"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

const npmName = "@reprise-run/cli"

var (
	//go:embed launcher/reprise.js
	launcherCommand []byte
	//go:embed launcher/index.js
	launcherModule []byte
	//go:embed launcher/index.d.ts
	launcherTypes []byte
)

// writeNPM writes a package for each system, and the launcher. That has them as optional dependencies, of which npm
// installs the one that fits. It names no system that was not built, because npm would look for that in a registry.
func writeNPM(r release) error {
	optional := map[string]string{}
	for _, b := range r.builds {
		program, licenses, err := b.read()
		if err != nil {
			return err
		}
		name := npmName + "-" + b.os + "-" + b.cpu
		optional[name] = r.version
		manifest := map[string]any{
			"os": []string{b.os}, "cpu": []string{b.cpu},
			"preferUnplugged": true, // Yarn cannot run a program that stays in a zip file
		}
		if err := r.writeTarball(name, manifest, append(licenses, file{"bin/" + b.program, 0o755, program})); err != nil {
			return err
		}
	}
	if r.sdk != "" {
		if err := r.writeTypeScript(); err != nil {
			return err
		}
	}
	own, err := r.ownLicense()
	if err != nil {
		return err
	}
	return r.writeTarball(npmName, map[string]any{
		"bin": map[string]string{"reprise": "reprise.js"}, "main": "index.js", "types": "index.d.ts",
		"engines": map[string]string{"node": ">=26"}, "optionalDependencies": optional,
	}, append(own, file{"reprise.js", 0o755, launcherCommand}, file{"index.js", 0o644, launcherModule}, file{"index.d.ts", 0o644, launcherTypes}))
}

// writeTarball writes a package under the file name that "npm pack" would choose.
func (r release) writeTarball(name string, manifest map[string]any, files []file) error {
	manifest["name"], manifest["version"], manifest["license"] = name, r.version, license
	if manifest["description"] == nil {
		manifest["description"] = summary
	}
	text, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressor)
	for _, f := range append([]file{{"package.json", 0o644, append(text, '\n')}}, files...) {
		if err := archive.WriteHeader(&tar.Header{Name: "package/" + f.name, Mode: int64(f.mode), Size: int64(len(f.data)), ModTime: r.created}); err != nil {
			return err
		}
		if _, err := archive.Write(f.data); err != nil {
			return err
		}
	}
	if err := errors.Join(archive.Close(), compressor.Close()); err != nil {
		return err
	}
	base := strings.NewReplacer("@", "", "/", "-").Replace(name)
	return os.WriteFile(filepath.Join(r.out, base+"-"+r.version+".tgz"), packed.Bytes(), 0o644)
}

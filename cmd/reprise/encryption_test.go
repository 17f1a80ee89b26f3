//go:build long

package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestEncryptionFlags(t *testing.T) {
	serve(t)
	//lint:ignore SA1019 most users have keys of this kind
	key, err := age.GenerateX25519Identity()
	//lint:ignore SA1019 most users have keys of this kind
	other, otherErr := age.GenerateX25519Identity()
	quantum, quantumErr := age.GenerateHybridIdentity()
	if err := errors.Join(err, otherErr, quantumErr); err != nil {
		t.Fatal(err)
	}
	var archive bytes.Buffer
	w, err := age.Encrypt(&archive, key.Recipient())
	if err != nil {
		t.Fatal(err)
	}
	z := gzip.NewWriter(w)
	_, err = z.Write([]byte(`{"id":"order-42"}` + "\n"))
	if err := errors.Join(err, z.Close(), w.Close()); err != nil {
		t.Fatal(err)
	}
	dir, public := t.TempDir(), key.Recipient().String()
	for name, text := range map[string]string{
		"key": key.String(), "other": other.String(), "quantum": quantum.String(), "empty": "# nobody\n", "a.gz.age": archive.String(),
		"public": "\ufeff# the team\r\n" + public + " \r\n", "cut.gz.age": archive.String()[:archive.Len()-1],
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	words := strings.NewReplacer("DIR", dir, "PUBLIC", public, "PRIVATE", key.String(), "QUANTUM", quantum.Recipient().String())
	for _, c := range []struct {
		args   string
		code   int
		output string
	}{
		{"backup --to DIR/b --encrypt-to=", 2, "the value is empty"},
		{"backup --to DIR/b --encrypt-to DIR/empty", 2, "has no public key"},
		{"backup --to DIR/b --encrypt-to DIR/missing", 2, "or a file with such keys"},
		{"backup --to DIR/b --encrypt-to PUBLICx", 2, "not a public key"},
		{"backup --to DIR/b --encrypt-to PRIVATE", 2, "this is a private key"},
		{"backup --to DIR/b --encrypt-to DIR/key", 2, "this is a private key"},
		{"backup --to DIR/b --encrypt-to PUBLIC,QUANTUM", 2, "post-quantum"},
		{"backup verify DIR/b", 3, "there is none"},
		{"backup --to DIR/b --encrypt-to DIR/public", 0, "It is encrypted"},
		{"backup list DIR/b", 0, " yes        -\n"},
		{"backup verify DIR/b", 2, "no identity was given"},
		{"backup verify DIR/b --identity DIR/other", 2, public},
		{"backup verify DIR/b --identity DIR/public", 2, "not a private key"},
		{"backup verify DIR/b --identity PRIVATE", 2, "want the name of a file"},
		{"backup verify DIR/b --identity DIR/other --identity DIR/key", 0, "is intact"},
		{"restore --from DIR/b --name n1 --data-dir DIR/n1 --identity DIR/other", 2, "does not fit"},
		{"backup --to DIR/b --encrypt-to QUANTUM", 0, "Backup "},
		{"backup --to DIR/b --plain --encrypt-to QUANTUM", 2, "want either"},
		{"backup --to DIR/b --encrypt-to QUANTUM --keep-daily-for 30d", 0, "Deleted because"},
		{"backup --to DIR/b --keep-daily-for 6m", 2, "less than a day; m means minutes"},
		{"backup --to DIR/b --keep-hourly-for 1m", 2, "less than an hour"},
		{"backup --to DIR/b --plain", 5, "only encrypted backups"},
		{"backup verify DIR/b --identity DIR/quantum", 0, "is intact"},
		{"hub set orders --encrypt-to=", 2, "the value is empty"},
		{"hub read-archive DIR/a.gz.age", 2, "--identity"},
		{"hub read-archive DIR/a.gz.age --identity DIR/other", 2, "did not match"},
		{"hub read-archive DIR/cut.gz.age --identity DIR/key", 1, "read archive"},
		{"hub read-archive DIR/a.gz.age --identity DIR/key", 0, `{"id":"order-42"}`},
	} {
		args := strings.Fields(c.args)
		for i, arg := range args {
			args[i] = words.Replace(arg)
		}
		got := try(t, "", args...)
		if all := got.stdout + got.stderr; got.code != c.code || !strings.Contains(all, c.output) || strings.Contains(all, key.String()) {
			t.Errorf("%s: %+v, want exit code %d and %q", c.args, got, c.code, c.output)
		}
	}
}

// A secret that is missing in a job must not turn encryption off.
func TestEmptyKeysAreRefused(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	for variable, line := range map[string]string{
		"REPRISE_ENCRYPT_TO":  "backup --to " + t.TempDir(),
		"REPRISE_PAYLOAD_KEY": "start split",
	} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, "")
			exits(t, cli.ExitUsage, line)
		})
	}
	exits(t, cli.ExitUsage, "start split --payload-key=")
}

func TestEncryptedBackupInAllPlaces(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	//lint:ignore SA1019 most users have keys of this kind
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	identity := filepath.Join(t.TempDir(), "backup.key")
	if err := os.WriteFile(identity, []byte(key.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	inPlaces(t, func(t *testing.T, place string) {
		for range 2 { // the second backup needs pages of the first, which --keep deletes
			exits(t, cli.ExitOK, "start other")
			exits(t, cli.ExitOK, "backup --keep 1 --to "+place+" --encrypt-to "+key.Recipient().String())
		}
		restore := "restore --name n1 --from " + place + " --data-dir " + t.TempDir()
		exits(t, cli.ExitUsage, restore)
		exits(t, cli.ExitOK, restore+" --identity "+identity)
	})
}

func TestArchiveNeedsAKeyOrPlain(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	t.Setenv("REPRISE_PLAIN", "true") // for backups
	//lint:ignore SA1019 most users have keys of this kind
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	encrypt := " --encrypt-to " + key.Recipient().String()
	for _, c := range []struct {
		flags     string
		code      int
		encrypted bool
	}{
		{"--archive /mnt/a", cli.ExitUsage, false},
		{"--archive /mnt/a --plain" + encrypt, cli.ExitUsage, false},
		{"--archive /mnt/a" + encrypt, cli.ExitOK, true},
		{"--archive /mnt/b", cli.ExitOK, true},
		{"--plain=false", cli.ExitUsage, false},
		{"--plain", cli.ExitOK, false},
		{"--archive /mnt/b", cli.ExitOK, false},
		{"--archive /mnt/c", cli.ExitUsage, false},
		{"--archive=", cli.ExitOK, false},
	} {
		got := try(t, "", strings.Fields("hub set orders "+c.flags)...)
		if got.code != c.code || strings.Contains(got.stdout, "(encrypted)") != c.encrypted {
			t.Errorf("%s: %+v", c.flags, got)
		}
	}
}

// The variable is meant for backups.
func TestKeyOfBackupsIsNotForArchives(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	t.Setenv("REPRISE_ENCRYPT_TO", "not a key")
	if got := try(t, "", "hub", "set", "orders", "--open-instances", "5"); got.code != cli.ExitOK || !strings.Contains(got.stderr, "no effect on archives") {
		t.Errorf("%+v", got)
	}
}

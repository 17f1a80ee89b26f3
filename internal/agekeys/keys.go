package agekeys

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/reprise-run/reprise/internal/userfile"
)

// maxRecipients bounds what each encrypted page or file grows by.
const maxRecipients = 20

// Recipients are the public keys for which something is encrypted. The zero value has none.
type Recipients struct {
	// Names are the keys as text, sorted and without duplicates. So equal sets have equal names.
	Names []string
	keys  []age.Recipient
}

// ParseRecipients reads public keys, such as "age1…".
func ParseRecipients(names []string) (Recipients, error) {
	var r Recipients
	for i, name := range names {
		if isPrivate(name) {
			return Recipients{}, errors.New(`this is a private key, which belongs elsewhere; "age-keygen -y FILE" prints its public key`)
		}
		//lint:ignore SA1019 the X25519 keys that users have must keep working
		keys, err := age.ParseRecipients(strings.NewReader(name))
		if err != nil || len(keys) != 1 {
			return Recipients{}, fmt.Errorf("key %d is not a public key of age: want age1…, whole and without a typing error, as age-keygen prints it", i+1)
		}
		if name = fmt.Sprint(keys[0]); !slices.Contains(r.Names, name) {
			r.Names, r.keys = append(r.Names, name), append(r.keys, keys[0])
		}
	}
	if len(r.keys) > maxRecipients {
		return Recipients{}, fmt.Errorf("%d public keys are too many; at most %d are allowed", len(r.keys), maxRecipients)
	}
	slices.Sort(r.Names)
	if len(r.keys) > 0 {
		if _, err := r.Encrypt(io.Discard); err != nil { // not all kinds of keys can be mixed
			return Recipients{}, err
		}
	}
	return r, nil
}

// ReadRecipients reads what a user has typed: each value is a public key, or a file with one on each line.
// A value without a key is an error, so that an unset variable cannot turn encryption off.
func ReadRecipients(values []string) (Recipients, error) {
	var names []string
	for _, value := range values {
		switch value = strings.TrimSpace(value); {
		case value == "":
			return Recipients{}, errors.New("the value is empty; want a public key (age1…), or a file with such keys")
		case isPrivate(value), strings.HasPrefix(value, "ssh-") && strings.Contains(value, " "),
			strings.HasPrefix(value, "age1") && !strings.ContainsAny(value, `./\`):
			names = append(names, value)
			continue
		}
		text, err := userfile.ReadFile(value, userfile.MaxSettingsBytes)
		if err != nil {
			return Recipients{}, fmt.Errorf("want a public key (age1…), or a file with such keys: %w", err)
		}
		inFile, err := ParseRecipients(keyLines(string(text)))
		if err != nil {
			return Recipients{}, fmt.Errorf("%s: %w", value, err)
		}
		if len(inFile.Names) == 0 {
			return Recipients{}, fmt.Errorf("%s has no public key", value)
		}
		names = append(names, inFile.Names...)
	}
	return ParseRecipients(names)
}

// Encrypt returns a writer that encrypts to w. The result is complete when the writer is closed.
func (r Recipients) Encrypt(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, r.keys...) }

// Identities are private keys. The zero value has none.
type Identities struct {
	public []string
	keys   []age.Identity
}

// ParseIdentities reads the text of a file that age-keygen has made, or of several.
func ParseIdentities(text string) (Identities, error) {
	var ids Identities
	for i, line := range keyLines(text) {
		if key, err := age.ParseX25519Identity(line); err == nil {
			ids.public, ids.keys = append(ids.public, key.Recipient().String()), append(ids.keys, key)
		} else if key, err := age.ParseHybridIdentity(line); err == nil {
			ids.public, ids.keys = append(ids.public, key.Recipient().String()), append(ids.keys, key)
		} else {
			return Identities{}, fmt.Errorf("key %d is not a private key of age: want AGE-SECRET-KEY-…, as age-keygen writes it, without a passphrase", i+1)
		}
	}
	if len(ids.keys) == 0 {
		return Identities{}, errors.New("there is no private key in it")
	}
	return ids, nil
}

// ReadIdentities returns the private keys in some files, as text for [ParseIdentities].
func ReadIdentities(files []string) (string, error) {
	var all strings.Builder
	for _, file := range files {
		if isPrivate(file) {
			return "", errors.New("want the name of a file, not the private key itself")
		}
		text, err := userfile.ReadFile(file, userfile.MaxSettingsBytes)
		if err != nil {
			return "", err
		}
		if _, err := ParseIdentities(string(text)); err != nil {
			return "", fmt.Errorf("%s: %w", file, err)
		}
		all.WriteString(string(text) + "\n")
	}
	return all.String(), nil
}

// Empty reports whether there is no key.
func (ids Identities) Empty() bool { return len(ids.keys) == 0 }

// Match reports whether one of the private keys belongs to one of the public keys.
func (ids Identities) Match(recipients []string) bool {
	return slices.ContainsFunc(ids.public, func(name string) bool { return slices.Contains(recipients, name) })
}

// Decrypt returns a reader of the plain text. It fails where the encrypted text was changed or cut.
func (ids Identities) Decrypt(r io.Reader) (io.Reader, error) { return age.Decrypt(r, ids.keys...) }

// Abbreviate returns public keys for a message. One that resists quantum computers has 2,000 characters.
func Abbreviate(names []string) string {
	const usualLength = 62
	short := slices.Clone(names)
	for i, name := range short {
		if len(name) > usualLength {
			short[i] = name[:usualLength] + "…"
		}
	}
	return strings.Join(short, ", ")
}

func isPrivate(text string) bool { return strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-") }

// keyLines returns the lines of a file that are neither empty nor comments.
func keyLines(text string) []string {
	var lines []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}

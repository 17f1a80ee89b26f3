package porttoken

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprise-run/reprise/internal/userfile"
)

// File returns the name of this user's file for a port on loopback. It has the name of the machine, because several may
// share a home directory.
func File(port net.Addr) (string, error) {
	at, ok := port.(*net.TCPAddr)
	if !ok || !at.IP.IsLoopback() {
		return "", errElsewhere
	}
	dir, noDir := os.UserConfigDir()
	machine, noName := os.Hostname()
	if err := errors.Join(noDir, noName); err != nil {
		return "", err
	}
	return filepath.Join(dir, "reprise", "ports", url.QueryEscape(fmt.Sprintf("%s-%s-%d.token", machine, at.IP, at.Port))), nil
}

var errElsewhere = errors.New("the port is not on loopback")

// Write replaces a file by one with the token, which only this user may read.
func Write(file, token string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(file), ".token-*")
	if err != nil {
		return err
	}
	_, err = f.WriteString(token + "\n")
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// Find returns this user's token for a port; empty if there is none. A node that needs one then says where it is.
func Find(port net.Addr) string {
	file, err := File(port)
	if err != nil {
		return ""
	}
	data, err := userfile.ReadFile(file, 256)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

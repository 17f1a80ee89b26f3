package embedded

import (
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/reprise-run/reprise/internal/porttoken"
)

// tokenFile has the token of a port that the configuration has not named. Empty: there is none.
type tokenFile string

// writeToken writes the file where clients find it. A service may have no home directory, or a read-only one. Then
// the file goes into the data directory. The node also works without it, but only for its own program.
func writeToken(port net.Addr, token, dataDir string, log *slog.Logger) tokenFile {
	file, err := porttoken.File(port)
	if err == nil {
		err = porttoken.Write(file, token)
	}
	if err != nil && dataDir != "" {
		file = filepath.Join(dataDir, "api.token")
		err = porttoken.Write(file, token)
	}
	if err != nil {
		log.Warn("could not write the token of the API port, so other programs cannot call the node", "error", err)
		return ""
	}
	return tokenFile(file)
}

// advice tells a caller without the token what to do.
func (f tokenFile) advice() string {
	const open = "to admit all programs on this machine, name the port in Config.APIAddr or REPRISE_API_ADDR"
	if f == "" {
		return "the node admits only its own program; " + open
	}
	return "the node admits only programs of its own user, with the token in " + string(f) + "; " + open
}

// remove must be called while the node has the port. Afterwards the file may be that of the next node.
func (f tokenFile) remove() error {
	if f == "" {
		return nil
	}
	if err := os.Remove(string(f)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

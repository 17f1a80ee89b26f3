package instances

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"io"
	"os"
)

const (
	// maxPipedBytes is how much --inputs takes from a pipe. All of it is kept, because all is checked first.
	maxPipedBytes = 512 << 20
	// pipedInMemory is how much of that needs no temporary file.
	pipedInMemory = 4 << 20
)

// keptPipe lets a pipe be read several times. It takes no more from the pipe than its readers ask for, so a mistake is
// found before the rest arrives. The temporary file is encrypted with a key that ends with the process, because inputs
// may be secret.
type keptPipe struct {
	pipe io.Reader
	head []byte

	file   *os.File // nil: head is all
	filed  int64
	key    cipher.Block
	writer io.Writer
	err    error // the end of the pipe, or what has failed
}

func keepPipe(pipe io.Reader) (_ *keptPipe, err error) {
	k := &keptPipe{pipe: pipe}
	if k.head, err = io.ReadAll(io.LimitReader(pipe, pipedInMemory)); err != nil || len(k.head) < pipedInMemory {
		return k, err
	}
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	if k.key, err = aes.NewCipher(secret); err != nil {
		return k, err
	}
	if k.file, err = os.CreateTemp("", "reprise-inputs-"); err != nil {
		return k, fmt.Errorf("a long pipe needs a temporary file: %w; set TMPDIR, or give the inputs in a file", err)
	}
	_ = os.Remove(k.file.Name()) // so that a kill leaves nothing; Windows refuses that until close
	k.writer = cipher.StreamWriter{S: k.keyStream(), W: k.file}
	return k, nil
}

func (k *keptPipe) keyStream() cipher.Stream {
	return cipher.NewCTR(k.key, make([]byte, aes.BlockSize))
}

// fromStart returns a reader of all bytes. Earlier readers must not be used any more.
func (k *keptPipe) fromStart() io.Reader {
	if k.file == nil {
		return bytes.NewReader(k.head)
	}
	return io.MultiReader(bytes.NewReader(k.head), cipher.StreamReader{S: k.keyStream(), R: io.NewSectionReader(k.file, 0, k.filed)}, k)
}

// Read takes more from the pipe, and keeps it.
func (k *keptPipe) Read(p []byte) (n int, _ error) {
	if k.err != nil {
		return 0, k.err
	}
	n, k.err = k.pipe.Read(p)
	if pipedInMemory+k.filed+int64(n) > maxPipedBytes {
		n, k.err = 0, fmt.Errorf("a pipe can give at most %d MiB; write the inputs to a file, which can have any size", maxPipedBytes>>20)
	} else if _, err := k.writer.Write(p[:n]); err != nil {
		n, k.err = 0, fmt.Errorf("keep the pipe in a temporary file: %w", err)
	}
	k.filed += int64(n)
	return n, k.err
}

func (k *keptPipe) close() {
	if k.file != nil {
		_ = k.file.Close() // nobody needs its content
		_ = os.Remove(k.file.Name())
	}
}

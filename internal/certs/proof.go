package certs

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
)

// A client can ask a node to prove its cluster, after the handshake of TLS and before HTTP/2 begins:
//
//	client: proofRequest · 32 random bytes
//	node:   HMAC-SHA256 of these bytes, with the cluster's ID as the key
//
// So no call can precede the proof, and no proxy for HTTP/2 can pass it on and then choose another node.
// Neither side reveals the ID, which only known callers can learn.
const (
	// proofRequest has the length of the preface of HTTP/2, which other clients send in its place.
	proofRequest   = "REPRISE CLUSTER PROOF/1\n"
	challengeBytes = 32
)

// ErrNoProof means that the other side is not a node of the cluster.
var ErrNoProof = errors.New("the other side did not prove that it belongs to the cluster")

// DemandProof returns nil if the other side of a new connection belongs to the cluster. The caller
// limits the time.
func DemandProof(conn net.Conn, cluster string) error {
	challenge := make([]byte, challengeBytes)
	_, _ = rand.Read(challenge) // never fails
	if _, err := conn.Write(append([]byte(proofRequest), challenge...)); err != nil {
		return fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	answer := make([]byte, sha256.Size)
	if _, err := io.ReadFull(conn, answer); err != nil {
		return fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	if cluster == "" || !hmac.Equal(answer, proofOf(cluster, challenge)) {
		return ErrNoProof
	}
	return nil
}

// OfferProof answers [DemandProof], if a new connection begins with that. It returns the connection on
// which HTTP/2 begins. cluster returns "" while the node belongs to none. The caller limits the time.
func OfferProof(conn net.Conn, cluster func() string) (net.Conn, error) {
	first := make([]byte, len(proofRequest))
	n, err := io.ReadAtLeast(conn, first, 1)
	for ; err == nil && n < len(first) && bytes.HasPrefix([]byte(proofRequest), first[:n]); n++ {
		_, err = io.ReadFull(conn, first[n:n+1])
	}
	if err != nil {
		return nil, err
	}
	if string(first) != proofRequest {
		return &peekedConn{conn, first[:n]}, nil
	}
	challenge := make([]byte, challengeBytes)
	if _, err := io.ReadFull(conn, challenge); err != nil {
		return nil, err
	}
	_, err = conn.Write(proofOf(cluster(), challenge))
	return conn, err
}

func proofOf(cluster string, challenge []byte) []byte {
	mac := hmac.New(sha256.New, []byte(cluster))
	mac.Write(challenge)
	return mac.Sum(nil)
}

// peekedConn is a connection whose first bytes have been read, and are read again.
type peekedConn struct {
	net.Conn
	first []byte
}

// Read implements [net.Conn].
func (c *peekedConn) Read(b []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.first)
	c.first = c.first[n:]
	return n, nil
}

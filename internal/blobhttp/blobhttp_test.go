package blobhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// withServer runs a test with HTTP/1 and with HTTP/2, against a server that gives a request only a second.
func withServer(t *testing.T, serve func(http.ResponseWriter, *http.Request) error, test func(_ *testing.T, _ *http.Client, served <-chan error)) {
	for _, protocol := range []string{"1", "2"} {
		t.Run("HTTP"+protocol, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				served := make(chan error, 1)
				var only http.Protocols
				only.SetHTTP1(protocol == "1")
				only.SetUnencryptedHTTP2(protocol == "2")
				s := &http.Server{
					Handler:   http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { served <- serve(w, r) }),
					Protocols: &only, ReadTimeout: time.Second, WriteTimeout: time.Second,
				}
				network := make(pipes)
				go s.Serve(network) // ends with Close
				defer s.Close()
				test(t, &http.Client{Transport: &http.Transport{Protocols: &only, DialContext: network.dial}}, served)
			})
		})
	}
}

// pipes is a listener without buffers. Those of httptest would take a whole download.
type pipes chan net.Conn

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p <- server
	return client, nil
}

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return new(net.TCPAddr) }

const address = "http://localhost/"

func TestOnlyAStalledUploadEnds(t *testing.T) {
	withServer(t, func(w http.ResponseWriter, r *http.Request) error {
		body, err := Body(w, r)
		if err == nil {
			_, err = io.Copy(io.Discard, body)
		}
		return err
	}, func(t *testing.T, c *http.Client, served <-chan error) {
		for _, pause := range []time.Duration{Stall - time.Second, Stall + time.Second} {
			from, to := io.Pipe()
			go func() {
				defer to.Close()
				for range 10 {
					_, _ = io.WriteString(to, "x") // fails after a stall
					time.Sleep(pause)              // a slow sender
				}
			}()
			answer, failed := c.Post(address, "", from)
			if failed == nil {
				answer.Body.Close()
			}
			err := <-served
			if pause < Stall && errors.Join(err, failed) != nil || pause > Stall && !(errors.Is(err, ErrBody) && strings.Contains(err.Error(), "nothing has arrived")) {
				t.Errorf("with pauses of %v, the server has %v, and the client %v", pause, err, failed)
			}
			from.Close()
			time.Sleep(10 * pause) // until the sender has ended
		}
	})
}

// zeros is an endless content.
type zeros struct{}

func (zeros) ReadAt(p []byte, _ int64) (int, error) { clear(p); return len(p), nil }

func TestOnlyAStalledDownloadEnds(t *testing.T) {
	const size = 32 << 20 // more than all buffers on the way
	withServer(t, func(w http.ResponseWriter, r *http.Request) error {
		return Send(w, r, "name", io.NewSectionReader(zeros{}, 0, size))
	}, func(t *testing.T, c *http.Client, served <-chan error) {
		for _, pause := range []time.Duration{Stall - time.Second, Stall + time.Second} {
			answer, err := c.Get(address)
			if err != nil {
				t.Fatal(err)
			}
			for i := 0; i < 4 && err == nil; i++ {
				time.Sleep(pause) // a slow reader
				_, err = io.CopyN(io.Discard, answer.Body, size/4)
			}
			answer.Body.Close()
			if failed := <-served; (err == nil) != (pause < Stall) || failed != nil {
				t.Errorf("with pauses of %v, the server has %v, and the client %v", pause, failed, err)
			}
		}
	})
}

// broken is a content that cannot be read.
type broken struct{ io.Seeker }

func (broken) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestSendReturnsTheErrorOfTheContent(t *testing.T) {
	if err := Send(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil), "name", broken{bytes.NewReader([]byte("x"))}); err != io.ErrClosedPipe {
		t.Errorf("got %v", err)
	}
}

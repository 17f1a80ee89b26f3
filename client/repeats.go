package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/steady"
)

// A repeated request must be recognized, although it has later times in it, and its codec gives it other bytes.

// datum is an encoded value. Typed calls also have the value.
type datum struct {
	payload history.Payload
	value   any
}

// steadyJSON returns JSON that is the same for equal values, or false if there is none. method says how it was made; it is
// empty if the payload itself is such JSON, and has a secret if the codec has keys.
func (c *Client) steadyJSON(d datum) (text, method []byte, ok bool) {
	keys, codec := envelope.Split(c.config.codec)
	if text = d.payload; keys != nil {
		text, method = keys.OpenIfPossible(d.payload), keys.SecretForKeys()
	}
	switch d.value.(type) {
	case nil, reprise.Raw, reprise.None:
		return text, method, codec == reprise.JSON || len(text) == 0
	}
	again := marshal(d.value)
	if codec == reprise.JSON && (again == nil || bytes.Equal(again, text)) {
		return text, method, true
	}
	if again == nil || !bytes.Equal(again, marshal(d.value)) { // a field may encrypt itself
		return nil, nil, false
	}
	if codec == reprise.JSON {
		return text, method, true
	}
	return again, append(method, "value"...), true
}

// marshal returns nil if a value has no JSON form. Its type may be made for another codec.
func marshal(v any) (text []byte) {
	defer func() { _ = recover() }()
	text, _ = json.Marshal(v)
	return text
}

// inputDigest returns the digest for a start with a chosen ID, or nil if the cluster can make it from the payload.
func (c *Client) inputDigest(d datum) history.InputDigest {
	text, method, ok := c.steadyJSON(d)
	if ok && len(method) == 0 {
		return nil
	}
	if form, isJSON := steady.JSON(text, c.config.now()); ok && isJSON {
		return history.DigestInput(method, form)
	}
	return history.UnknownInput
}

// activityOf returns the context of the activity that makes a call, or nil.
func (c *Client) activityOf(ctx context.Context) context.Context {
	if reprise.AttemptWithoutKey(ctx).TaskHub != "" {
		return ctx
	}
	return c.config.activity
}

// identified returns the client with which to send a message. In an activity, that has a message ID which each attempt
// derives again: from the activity's key, the receiver, the name, the steady form of the data, and how many equal messages
// the attempt has sent before. Data without such a form is left out, so the order alone tells those messages apart.
//
// An attempt that continues from saved progress skips messages, so it counts from its latest progress.
func (c *Client) identified(ctx context.Context, kind history.Kind, to history.InstanceID, name string, d datum) *Client {
	activity := c.activityOf(ctx)
	if activity == nil || c.messageID != nil {
		return c
	}
	key := reprise.Attempt(activity).Key
	if key == "" {
		return c
	}
	var form []byte
	text, method, ok := c.steadyJSON(d)
	if ok {
		form, _ = steady.JSON(text, c.config.now())
	}
	progress := history.Payload(attemptmarks.Position(activity))
	if keys, _ := envelope.Split(c.config.codec); keys != nil {
		progress = keys.OpenIfPossible(progress)
	}
	hash := sha256.New()
	for _, part := range [][]byte{[]byte(key), []byte(c.config.hub), {byte(kind)}, []byte(to), []byte(name), method, form, progress} {
		hash.Write(binary.AppendUvarint(nil, uint64(len(part))))
		hash.Write(part)
	}
	hash.Write(binary.AppendUvarint(nil, attemptmarks.Count(activity, [16]byte(hash.Sum(nil)))))
	return c.WithMessageID(history.ActivityMessage + hex.EncodeToString(hash.Sum(nil)[:16]))
}

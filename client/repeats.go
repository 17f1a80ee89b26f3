package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"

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

// steadyJSON returns JSON that is the same for equal values. method says how it was made; it is empty if the payload itself
// is such JSON, and has a secret if the codec has keys. If there is no such JSON, it returns false, and the bytes of the
// payload unless they are known to change.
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
	if again == nil {
		return text, method, false
	}
	if !bytes.Equal(again, marshal(d.value)) { // a field may encrypt itself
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
// the attempt has sent before. If each encoding changes the data, the order alone tells the messages apart.
//
// An attempt that continues from saved progress skips messages, so it counts from its latest progress.
func (c *Client) identified(ctx context.Context, kind history.Kind, to history.InstanceID, name string, d datum) *Client {
	activity := c.activityOf(ctx)
	if activity == nil || c.messageID != nil {
		return c
	}
	key := reprise.Attempt(attemptmarks.Unnoted(activity)).Key
	if key == "" {
		return c
	}
	text, method, _ := c.steadyJSON(d)
	form := steady.Text(text, c.config.now())
	progress := history.Payload(attemptmarks.Position(activity))
	if keys, _ := envelope.Split(c.config.codec); keys != nil {
		progress = keys.OpenIfPossible(progress)
	}
	hash := sha256.New()
	for _, part := range [][]byte{[]byte(key), []byte(c.config.hub), {byte(kind)}, []byte(to), []byte(name), method, form, progress} {
		hash.Write(binary.AppendUvarint(nil, uint64(len(part))))
		hash.Write(part)
	}
	digest := [16]byte(hash.Sum(nil))
	count := attemptmarks.Count(activity, digest)
	hash.Write(binary.AppendUvarint(nil, count))
	c = c.WithMessageID(history.ActivityMessage + hex.EncodeToString(hash.Sum(nil)[:16]))
	c.config.uncount = func() { attemptmarks.Uncount(activity, digest, count) }
	return c
}

// uncountIf lets the next equal message of an activity have this one's ID, if this one has had no effect. Otherwise an
// attempt that succeeds with fewer tries than the one before would use an ID that is still free.
func (c *Client) uncountIf(noEffect bool) {
	if noEffect && c.config.uncount != nil {
		c.config.uncount()
	}
}

// isUndelivered reports whether a message was refused for a reason that may pass.
func isUndelivered(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrFull) || errors.Is(err, ErrOverloaded) ||
		errors.Is(err, ErrLimited) || errors.Is(err, ErrNoSpace)
}

package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The token of an attempt is in the body, because proxies log URLs. No error repeats it.

func (h *Handler) heartbeat(ctx context.Context, c *call) (answer, error) {
	var body struct {
		Token    string          `json:"token"`
		Progress json.RawMessage `json:"progress"`
	}
	token, err := c.bodyWithToken(&body, &body.Token)
	if err = cmp.Or(err, c.checkPlain(history.Payload(body.Progress))); err != nil {
		return answer{}, err
	}
	return found(struct{}{}), h.node.Runs().HeartbeatActivity(ctx, api.HeartbeatRequest{Token: token, Progress: history.Payload(body.Progress)})
}

func (h *Handler) writeStream(ctx context.Context, c *call) (answer, error) {
	var body struct {
		Token  string            `json:"token"`
		Stream string            `json:"stream"`
		Index  *int64            `json:"index"`
		Items  []json.RawMessage `json:"items"`
	}
	if len(c.body) > maxWriteBodyBytes {
		return answer{}, fmt.Errorf("%w: the body has %d bytes; send at most %d bytes of items at once", api.ErrTooLarge, len(c.body), history.MaxWrittenBytes)
	}
	token, err := c.bodyWithToken(&body, &body.Token)
	switch {
	case err != nil:
		return answer{}, err
	case body.Index == nil:
		return answer{}, invalid(`the body needs "index": how many items the attempt has written before`)
	case body.Items == nil:
		return answer{}, invalid(`the body needs "items": an array of JSON values`)
	}
	req := api.WriteRequest{Token: token, Stream: body.Stream, Index: *body.Index}
	for _, item := range body.Items {
		req.Items = append(req.Items, history.Payload(item))
	}
	if err := c.checkPlain(req.Items...); err != nil {
		return answer{}, err
	}
	return found(struct{}{}), h.node.Runs().WriteActivityStream(ctx, req)
}

// maxWriteBodyBytes refuses a body before it is split into items, which may take many times its size.
const maxWriteBodyBytes = history.MaxWrittenBytes + 4*history.MaxTokenBytes

// bodyWithToken decodes the body. text is its field with the token, whose instance becomes that of the call.
func (c *call) bodyWithToken(body any, text *string) (token history.AttemptToken, err error) {
	data, err := c.validJSON()
	if err != nil {
		return token, err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if data != nil {
		err = decoder.Decode(body)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return token, invalid("the body has a wrong %s at %q", history.Shorten(wrong.Value, 40), history.Shorten("."+wrong.Field, 100))
	} else if err != nil {
		return token, invalid("read the body: %s", history.Shorten(err.Error(), 60))
	}
	if *text == "" {
		return token, invalid(`the body needs "token": that of the attempt`)
	}
	if token, err = (api.Call{Hub: c.ref.Hub}).Attempt(*text); err != nil {
		return token, err
	}
	c.setID(token.Instance)
	return token, nil
}

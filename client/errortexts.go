package client

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

// Nodes write their explanations without a key, so these say "encrypted" for the text of an error. A client of
// [Client.Decrypted] fills the text in. What it cannot read in time stays as it is.

// textPatience is how long one answer waits for the texts of its errors.
const textPatience = 5 * time.Second

// lastFailure returns the LastFailure of a cause with its text, if the client can decrypt that.
func (c *Client) lastFailure(cause history.Cause) string {
	at := strings.LastIndex(cause.LastFailure, history.EncryptedText)
	if c.decrypts == nil || at < 0 {
		return cause.LastFailure
	}
	opened := c.decrypts.OpenWithFields(&history.Failure{Message: history.EncryptedText, Data: history.Payload(cause.SealedFailure)})
	return cause.LastFailure[:at] + opened.Brief() + cause.LastFailure[at+len(history.EncryptedText):]
}

func (c *Client) openCauses(in *Instance) {
	for i, sealed := range in.Causes {
		if in.Causes[i].LastFailure = c.lastFailure(sealed); in.Causes[i].LastFailure == sealed.LastFailure {
			continue
		}
		if line := slices.Index(in.Waiting, sealed.String()); line >= 0 {
			in.Waiting[line] = in.Causes[i].String()
		}
	}
}

func (c *Client) openAnswer(ctx context.Context, id history.InstanceID, a *why.Answer) {
	if c.decrypts == nil || len(a.Sentences) == 0 {
		return
	}
	if len(a.Chain) > 0 {
		last := &a.Chain[len(a.Chain)-1].Cause
		sealed := strconv.Quote(last.LastFailure)
		if text := c.lastFailure(*last); text != last.LastFailure {
			last.LastFailure = text
			a.Advice = slices.DeleteFunc(a.Advice, func(next why.Advice) bool { return slices.Contains(next.Command, "--payload-key") })
		}
		for i, s := range a.Sentences {
			a.Sentences[i] = strings.Replace(s, ": "+sealed, ": "+strconv.Quote(last.LastFailure), 1)
		}
	} else if strings.Contains(a.Sentences[0], history.EncryptedText) {
		ctx, cancel := context.WithTimeout(ctx, textPatience)
		defer cancel()
		if in, err := c.Status(ctx, id); err == nil && in.Status == history.Failed && in.Failure != nil {
			a.Sentences[0] = why.HasFailed(id, in.Failure)
		}
	}
}

// openTroubles gives each group the error of its example.
func (c *Client) openTroubles(ctx context.Context, all []history.Trouble) {
	if c.decrypts == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, textPatience)
	defer cancel()
	stored := *c
	stored.decrypts = nil
	for i, t := range all {
		if t.Kind != history.TroubleFailed && t.Kind != history.TroubleActivity || t.Example == "" {
			continue
		}
		in, _ := stored.Status(ctx, t.Example) // without it, the group stays as it is
		if in.Failure != nil && in.Failure.Text() == t.Detail {
			all[i].Detail = history.BriefReason(c.decrypts.OpenWithFields(in.Failure).Text())
		}
		for _, cause := range in.Causes {
			if cause.Target == t.Name && cause.LastFailure == t.Detail {
				all[i].Detail = c.lastFailure(cause)
				break
			}
		}
	}
}

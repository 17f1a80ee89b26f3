package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/userfile"
)

// plan is an action before a person has confirmed it.
type plan struct {
	Verb, Subject string
	Danger        bool // it cannot be undone
	history.Preview
	// Fields are for the person to fill in. Asks says that the consequences depend on them, so they come first.
	Fields []field
	Asks   bool
	// Posts keeps the answer to Asks out of URLs. Such a plan needs Seen, which tells that answer from the confirmation.
	Posts bool
	// Variant leads to another form of the action, with other consequences.
	Variant *link
	// Choices lead to the forms of the action among which the person must choose.
	Choices []link
	Rewind  rewindView
	// Seen stands for what the person confirms. If it has changed by then, they are asked again.
	Seen string
	// Problem is why the last confirmation failed.
	Problem string
	// Outcome is how a called operation has ended, or the query or update that Asked names. The dialog shows it in
	// place of the form. Refused says that its failure comes from the check of the update.
	Outcome *history.OperationResult
	Asked   string
	Refused bool
	// Done is a warning about an action that has succeeded. The dialog shows it in place of the form, too.
	Done string
	Back string
	// Hidden are the parameters that the form passes on.
	Hidden url.Values
	// Anew leads to a new [form], for a person who wants the action a second time. Empty: the dialog does not act.
	Anew string

	reads bool // it changes nothing, so every visitor may do it
	// forgotten says that no leader remembers the change, so the browser must; see [sentCookie].
	forgotten bool
	needs     api.Need // that of its operation; zero: [api.Operator]
	// do carries the action out, and returns the page that shows its effect.
	do func() (string, error)
}

type field struct{ Name, Label, Example string }

type link struct{ Text, URL string }

var reasonField = field{"reason", "Reason (optional)", ""}

// dataField is for a payload.
var dataField = field{"data", "Data, as JSON (optional)", `{"approved": true}`}

// maxFormBytes bounds a form with its payload.
const maxFormBytes = 1 << 20

// act shows the consequences of an action for GET, and carries it out for POST. A busy cluster does not refuse
// that first: the action may be what relieves it.
func act(ctx context.Context, w http.ResponseWriter, r *http.Request, v *visit) error {
	posts, replaced := r.Method == http.MethodPost, v.query.Has("old")
	v.query.Del("old")
	var found bool
	var content string
	if v.form, found = takeForm(v.query); posts {
		content = v.form.content(v.query)
		ctx = client.Once(ctx, content, v.form.opened)
	} else {
		if len(v.query) == 0 { // the URL of a page that has answered a form
			redirect(w, "./")
			return nil
		}
		v.query.Del("data") // a link could hide it below empty lines
		v.query.Del("eventData")
		if v.form.isOld() || !found && strings.Contains(r.Header.Get("Accept"), "text/html") { // only a browser goes back
			leadToNewForm(w, v.query, found)
			return nil
		}
	}
	anew := v.anew()
	p, err := makePlan(ctx, v)
	if err != nil {
		return err
	}
	dialog := &page{visit: v, template: "act", status: http.StatusOK, Data: p}
	if posts && !p.Asks && (!p.Posts || v.Get("seen") != "") { // a confirmation goes to the cluster, which records its refusal
		var to string
		if to, dialog.status = p.confirm(v, wasSent(r, content)); p.forgotten && dialog.status < http.StatusBadRequest {
			noteSent(w, r, content)
		}
		if dialog.status == http.StatusSeeOther {
			redirect(w, to)
			return nil
		}
	} else if p.Refusal = cmp.Or(p.Refusal, v.roleRefusal(p)); replaced && p.Refusal == "" && !p.Asks && !p.reads {
		p.Problem = cmp.Or(p.Problem, oldForm)
	}
	p.Hidden = maps.Clone(v.query)
	p.Hidden.Set("seen", p.Seen)
	if !p.Asks && !p.reads {
		p.Hidden.Set("form", v.form.String())
		p.Anew = anew
	}
	for _, f := range p.Fields {
		p.Hidden.Del(f.Name)
	}
	dialog.serve(w)
	return nil
}

// confirm carries a plan out, if it is still what the person has seen. It returns the page that shows the effect, or else
// the status of the dialog.
func (p *plan) confirm(v *visit, sent bool) (to string, status int) {
	switch data := v.data(); {
	case sent:
		p.Problem, v.form = "You have sent this form before, so nothing was done this time. To repeat the action, confirm it again.", newForm(time.Now())
		return "", http.StatusConflict
	case p.Refusal != "":
		p.Problem = "Nothing was done this time. If you have sent this form before, go back and look at the effect."
		return "", http.StatusConflict
	case p.Seen != v.Get("seen"):
		p.Problem = "Nothing was done this time, because this has changed since you opened the page. " +
			"If you have sent this form before, that may be the change. Read it again."
		return "", http.StatusConflict
	case data != nil && !json.Valid(data):
		p.Problem = notJSON(v.Get("data"))
		return "", http.StatusBadRequest
	case v.form.isOld():
		p.Problem, v.form = oldForm, newForm(time.Now())
		return "", http.StatusConflict
	}
	to, err := p.do()
	if p.Outcome != nil || p.Done != "" {
		return "", http.StatusOK
	}
	if err == nil {
		return to, http.StatusSeeOther
	}
	status, _ = statusOf(err)
	switch p.Problem, v.form = sentence(err.Error()), v.form.after(err); {
	case errors.As(err, new(*api.ExpiredError)):
		p.Problem = oldForm
	case errors.Is(err, client.ErrExpired):
		p.Problem += " It may have been done all the same. Go back and look before you repeat it."
	case status == http.StatusServiceUnavailable && !p.reads && !errors.Is(err, client.ErrFrozen):
		p.Problem += " It may have been done all the same. Confirm again: it is not done twice."
	}
	return "", status
}

func makePlan(ctx context.Context, v *visit) (*plan, error) {
	if p, err := planForgotten(ctx, v); err != nil {
		return nil, err
	} else if p != nil {
		p.forgotten = true
		return p, nil
	}
	switch action := v.Get("action"); {
	case action == startAction:
		return planStart(ctx, v), nil
	case action == queryAction, action == updateAction:
		return planAsk(ctx, v)
	case v.query.Has("schedule"):
		return planSchedule(ctx, v)
	case v.query.Has("queue"):
		return planQueue(ctx, v)
	case v.query.Has("limiter"):
		return planLimiter(ctx, v)
	case v.query.Has("job"):
		return planStopJob(ctx, v)
	case !v.query.Has("id"):
		return planJob(ctx, v)
	case action == string(history.RetryNow): // an entity may be held, too
		return planRetry(ctx, v)
	case action == retryBatchAction:
		return planRetryBatch(ctx, v)
	case v.id().IsEntity():
		return planEntity(ctx, v)
	}
	return planInstance(ctx, v)
}

// planForgotten plans the changes that no leader remembers. For other actions, it returns nil.
func planForgotten(ctx context.Context, v *visit) (*plan, error) {
	switch action := v.Get("action"); action {
	case "freeze":
		return planFreeze(ctx, v), nil
	case "thaw":
		return planThaw(ctx, v), nil
	case "remove-node":
		return planRemove(ctx, v)
	case "revoke-certificate", "accept-certificate":
		return planRevoke(ctx, v, action == "accept-certificate"), nil
	case "canary", "end-canary":
		return planCanary(ctx, v)
	case "withdraw", "readmit", "move-runs":
		return planWithdrawal(ctx, v), nil
	case "expiry":
		return planExpiry(ctx, v)
	case "dismiss":
		return planDismiss(ctx, v)
	}
	if v.query.Has("node") {
		return planDrain(ctx, v)
	}
	return nil, nil
}

// readForm reads the parameters of a request into r.Form.
func readForm(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodPost {
		r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
		in := http.NewResponseController(w)
		_ = in.SetReadDeadline(time.Now().Add(patience)) // not every server has deadlines
		defer func() { _ = in.SetReadDeadline(time.Time{}) }()
	} else {
		r.PostForm = url.Values{} // the body of an upload is no form, whatever its type says
	}
	if err := r.ParseForm(); err != nil {
		return badInput("read the form, which may have 1 MiB: %w", err)
	}
	return nil
}

// data returns the payload of a form; nil if there is none.
func (v *visit) data() history.Payload {
	if text := strings.TrimSpace(v.Get("data")); text != "" {
		return history.Payload(text)
	}
	return nil
}

// notJSON says where the text of a form stops being JSON.
func notJSON(text string) string {
	err := userfile.PlaceJSON(json.Unmarshal([]byte(text), new(json.RawMessage)), []byte(text))
	problem := fmt.Sprintf("The data is not JSON: %v.", err)
	if !strings.ContainsAny(text, `{["`) {
		problem += ` A text needs quotes: "yes".`
	}
	return problem
}

package console

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
)

// form is one opened dialog. However often it is sent with the same content, and to whichever node, it acts once: its
// changes have an identity that leaders remember. A plan need do nothing for that but use the context that it gets.
//
// The parameter "form" stands in the URL of the dialog, because a browser that goes back loads the page again.
type form struct {
	random string
	// opened is "now" for all that the plan selects by time. The plan must be the same when the page is loaded again.
	opened time.Time
}

// formLife is for how long leaders remember their answers. An older form is not sent to the cluster.
const formLife = 10 * time.Minute

// oldForm is what a person reads who gets a new form for an old one.
const oldForm = "This form is too old to tell whether it has been sent before. If it has, go back and look at the effect. If not, confirm it."

func newForm(opened time.Time) form { return form{rand.Text(), opened} }

// takeForm removes the form from the parameters, so that links lead to new ones. Without one, it makes one.
// A form that it cannot read is old.
func takeForm(query url.Values) (f form, found bool) {
	text := query.Get("form")
	if query.Del("form"); text == "" {
		return newForm(time.Now()), false
	}
	random, opened, _ := strings.Cut(text, ".")
	nanos, _ := strconv.ParseInt(opened, 36, 64)
	return form{random, time.Unix(0, nanos)}, true
}

func (f form) String() string { return f.random + "." + strconv.FormatInt(f.opened.UnixNano(), 36) }

func (f form) isOld() bool { return time.Since(f.opened) > formLife }

// content stands for the form with what the person has entered. One who goes back and changes that means another
// action. What they have seen does not count, because the first copy may have changed it.
func (f form) content(query url.Values) string {
	entered := maps.Clone(query)
	entered.Del("seen")
	sum := sha256.Sum256([]byte(f.String() + "?" + entered.Encode()))
	return fmt.Sprintf("%x", sum[:16])
}

// sentCookie has the beginnings of the contents of the last forms that have acted, and that no leader remembers. Their
// changes set a state, so a second copy would undo what has been set since. A cookie reaches every node behind a proxy.
const (
	sentCookie         = "reprise-sent"
	maxSent, sentBytes = 32, 8
)

func sentForms(r *http.Request) []string {
	if c, err := r.Cookie(sentCookie); err == nil {
		return strings.Split(c.Value, ".")
	}
	return nil
}

func wasSent(r *http.Request, content string) bool {
	return slices.Contains(sentForms(r), content[:sentBytes])
}

func noteSent(w http.ResponseWriter, r *http.Request, content string) {
	all := append(sentForms(r), content[:sentBytes])
	http.SetCookie(w, &http.Cookie{
		Name: sentCookie, Value: strings.Join(all[max(len(all)-maxSent, 0):], "."),
		MaxAge: int(formLife.Seconds()), HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
}

// after returns the form with which a person tries again after an error. Leaders also remember their refusals, so
// those need a new one. If the action may have been done, it must be the same.
func (f form) after(err error) form {
	if late, ok := errors.AsType[*api.ExpiredError](err); ok && late.Clock.After(time.Now()) {
		return newForm(late.Clock)
	}
	switch status, _ := statusOf(err); status {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusConflict:
		return newForm(time.Now())
	}
	return f
}

// leadToNewForm puts a form into the URL of a dialog. old says that the URL had one, which may have been sent.
func leadToNewForm(w http.ResponseWriter, query url.Values, old bool) {
	if query.Set("form", newForm(time.Now()).String()); old {
		query.Set("old", "yes")
	}
	redirect(w, "./act?"+query.Encode())
}

// anew returns the URL of the same dialog with a new form, and without its payloads.
func (v *visit) anew() string {
	return v.With("seen", "", "data", "", "eventData", "", "certificate", "")
}

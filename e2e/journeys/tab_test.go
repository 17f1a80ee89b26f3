//go:build long

package journeys

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// browserPath returns "" if there is no browser.
func browserPath() string {
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

func findBrowser(t *testing.T) string {
	path := browserPath()
	if path == "" && os.Getenv("CI") != "" {
		t.Fatal("CI must run these tests, but there is no chromium on the PATH")
	}
	if path == "" {
		t.Skip("there is no chromium on the PATH")
	}
	return path
}

// tab is a page in a browser. An exception or a violation of the content security policy fails the test.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// browse starts a browser.
func browse(t *testing.T, url string, more ...chromedp.ExecAllocatorOption) *tab {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(findBrowser(t)), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.*"))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // otherwise it refuses to start
	}
	ctx, end := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(end)
	return (&tab{t, ctx}).another(url)
}

// another opens a window beside this one, so that both are visible.
func (b *tab) another(url string) *tab {
	ctx, end := chromedp.NewContext(b.ctx, chromedp.WithNewWindow(true))
	messages := chromedp.Console(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for m, err := range messages {
			if err != nil { // the tab is closed
				return
			}
			if m.IsException() || m.Source == "security" || m.Source == "rendering" {
				b.t.Errorf("the browser says: %v", m)
			}
		}
	})
	b.t.Cleanup(func() { end(); reader.Wait() })
	next := &tab{b.t, ctx}
	next.do(chromedp.EmulateViewport(1280, 720))
	next.open(url)
	return next
}

func (b *tab) do(step chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	must(b.t, chromedp.Do(ctx, step))
}

func (b *tab) open(url string)   { b.do(chromedp.Navigate(url)) }
func (b *tab) press(keys string) { b.do(chromedp.KeyEvent(keys)) }

func (b *tab) click(selector string) {
	b.t.Helper()
	eval[bool](b, "document.querySelector(%q).click(), true", selector)
}

// enterOn presses a key until the element with a text has the focus, and then Enter.
func (b *tab) enterOn(key, text string) {
	b.t.Helper()
	for range 100 {
		if b.press(key); eval[bool](b, "document.activeElement.matches('a, button') && document.activeElement.innerText.split('\\n')[0] === %q", text) {
			b.press(kb.Enter)
			return
		}
	}
	b.t.Fatalf("the keyboard does not reach %q", text)
}

func (b *tab) prefer(scheme string) {
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
	must(b.t, err)
}

func (b *tab) disableScripts() {
	_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true})
	must(b.t, err)
}

func eval[T any](b *tab, format string, args ...any) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](fmt.Sprintf(format, args...)))
	must(b.t, err)
	return v
}

// sees waits until the page has loaded, and an element shows all texts.
func (b *tab) sees(selector string, texts ...string) {
	b.t.Helper()
	eventually(b.t, fmt.Sprintf("%s shows %q", selector, texts), func() (bool, any) {
		shown, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf("document.readyState === 'complete' && document.querySelector(%q)?.innerText || ''", selector)))
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(shown, text) }), sight{b, shown, err}
	})
}

// sight is what an element has shown. Printing it also reads the page, which says why.
type sight struct {
	tab   *tab
	shown string
	err   error
}

func (s sight) String() string {
	page, err := chromedp.Run(s.tab.ctx, chromedp.Evaluate[string]("['#notice', '#main'].map(part => document.querySelector(part)?.innerText).join(' ')"))
	text := fmt.Sprintf("%q\nthe page says: %.1500s", s.shown, strings.Join(strings.Fields(page), " "))
	if err = errors.Join(s.err, err); err != nil {
		text += "\n" + err.Error()
	}
	return text
}

func (b *tab) count(selector string) int {
	return eval[int](b, "document.querySelectorAll(%q).length", selector)
}

// stays returns a function that fails the test if the page was loaded again, or its heading was replaced.
func (b *tab) stays() func() {
	b.sees("#live", "is live")
	eval[bool](b, "document.querySelector('h1').marked = true")
	return func() {
		if !eval[bool](b, "document.querySelector('h1').marked === true") {
			b.t.Error("the page was not changed in place")
		}
	}
}

// timed prints how long something takes.
func (b *tab) timed(what string, do func()) {
	b.t.Helper()
	began := time.Now()
	do()
	b.t.Logf("%s: %d ms", what, time.Since(began).Milliseconds())
}

//go:embed testdata/flaws.js
var flaws string

// looksRight checks the contrast, the width and the size of the page.
func (b *tab) looksRight() {
	b.t.Helper()
	for _, flaw := range eval[[]string](b, "%s", flaws) {
		b.t.Errorf("%s: %s", eval[string](b, "location.href"), flaw)
	}
}

package instances

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/userfile"
)

// manyStarts starts an orchestration for each line of a file. The ID of an instance depends only on
// the flags and its own input, so the command can be repeated, also after an edit of the file.
type manyStarts struct {
	file    string
	prefix  string
	name    string
	options []client.StartOption
	in      *inputs
	// secret is that of the payload keys, if there are any. Without it, an ID would confirm a guess at its input.
	secret []byte
	// seen counts the inputs so far, by their hash. Equal lines are as many instances.
	seen map[[hashBytes]byte]uint32
}

// hashBytes is how much of a hash an ID has.
const hashBytes = 12

// startsAtOnce is how many starts are under way at a time.
const startsAtOnce = 32

// shownBadLines is how many bad lines an error names.
const shownBadLines = 10

// manyStarted is the summary. Existing counts the instances that had their ID already.
type manyStarted struct {
	Started  int    `json:"started"`
	Existing int    `json:"existing"`
	IDPrefix string `json:"idPrefix"`
}

// run checks all lines, and then starts an instance for each of them.
func (m *manyStarts) run(ctx context.Context, p *cli.Program, c *client.Client, output string) (err error) {
	if m.in, err = openInputs(m.file, p.Stdin); err != nil {
		return err
	}
	defer m.in.close()
	keys, _ := envelope.Split(c.Codec())
	m.secret, m.seen = keys.SecretForKeys(), map[[hashBytes]byte]uint32{}
	lines, err := m.check(p)
	if err != nil {
		return err
	}
	noteUnbound(ctx, p, c, m.name, "the instances wait") // before thousands have a misspelt name
	done, err := m.start(ctx, p, c, lines)
	if err != nil {
		return fmt.Errorf("%w (%d of %d were started, %d existed; the same command continues)", err, done.Started, lines, done.Existing)
	}
	if output == "json" {
		return p.PrintJSON(done)
	}
	return cli.Printf(p.Stdout, "started %d instances; %d existed already; their IDs begin with %s\n", done.Started, done.Existing, done.IDPrefix)
}

// check reads the file, counts its inputs, and names the lines that are none. If there is no prefix
// for the IDs, it makes one from the name.
func (m *manyStarts) check(p *cli.Program) (count int, err error) {
	var bad []string
	badLines := 0
	var first byte // of the first input
	err = m.in.each(func(number int, line []byte) error {
		if count++; count == 1 {
			first = line[0]
		}
		if !json.Valid(line) {
			if badLines++; badLines <= shownBadLines {
				bad = append(bad, fmt.Sprintf("line %d: %v", number, userfile.ExplainJSON(json.Unmarshal(line, new(any)), line)))
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return 0, err
	case badLines > shownBadLines:
		bad = append(bad, fmt.Sprintf("and %d more", badLines-shownBadLines))
		fallthrough
	case badLines > 0:
		if badLines > 1 && strings.HasSuffix(bad[0], "unexpected end of JSON input") {
			bad = append(bad, "If an input has several lines, "+oneALine+".")
		}
		return 0, &cli.ListError{Err: cli.Usage("%s: nothing was started, because these lines are not JSON", m.in.name), Items: bad}
	case count == 0:
		return 0, cli.Usage("%s has no inputs", m.in.name)
	case count == 1 && first == '[' && !m.in.array:
		p.Note("%s has one line, so its array is the input of one instance; for an instance for each item, %s", m.in.name, SplitArray)
	}
	if m.prefix == "" {
		sum := sha256.Sum256([]byte(m.name))
		m.prefix = hex.EncodeToString(sum[:4]) + "-"
	}
	return count, history.ValidateOrchestrationID(history.InstanceID(fmt.Sprintf("%s%x-%d", m.prefix, [hashBytes]byte{}, count)))
}

// nextID returns the ID for the next input. Spaces, and the order of fields, make no difference.
func (m *manyStarts) nextID(input []byte) history.InstanceID {
	var value any
	d := json.NewDecoder(bytes.NewReader(input))
	if d.UseNumber(); len(input) <= maxParsedInput && d.Decode(&value) == nil {
		input, _ = json.Marshal(value) // it has come from JSON
	}
	mac := hmac.New(sha256.New, m.secret)
	mac.Write([]byte(m.name + "\n"))
	mac.Write(input)
	hash := [hashBytes]byte(mac.Sum(nil))
	id := fmt.Sprintf("%s%x", m.prefix, hash)
	if m.seen[hash]++; m.seen[hash] > 1 {
		id = fmt.Sprint(id, "-", m.seen[hash])
	}
	return history.InstanceID(id)
}

// maxParsedInput is the size above which the bytes of an input count. Parsing takes many times their memory.
const maxParsedInput = 256 << 10

// start starts the instances, several at a time. After an error it starts no more, and waits for those that
// are under way. If a limit of the task hub or an overload refuses a start, it tries again later.
func (m *manyStarts) start(started context.Context, p *cli.Program, c *client.Client, count int) (done manyStarted, err error) {
	ctx, stop := context.WithCancelCause(started)
	defer stop(nil)
	var mu sync.Mutex // protects done, limited and the bar
	done.IDPrefix = m.prefix
	bar := cli.NewProgressBar(p.Stderr)
	limited := false
	begin := func(id history.InstanceID, input history.Payload) error {
		for {
			_, err := c.Start(started, m.name, input, append(slices.Clone(m.options), client.WithID(id))...)
			after, advice, refused := WhenToRetry(err)
			if !refused || ctx.Err() != nil {
				return err
			}
			mu.Lock()
			if !limited {
				bar.Say("%v; "+advice, err) // line breaks in arguments are escaped
			}
			limited = true
			mu.Unlock()
			chans.Sleep(ctx, max(after, 100*time.Millisecond))
		}
	}
	one := func(number int, id history.InstanceID, input history.Payload) {
		err := begin(id, input)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case errors.Is(err, client.ErrExists):
			done.Existing++
		case err != nil:
			stop(fmt.Errorf("%s %d: %w", m.in.unit(), number, err))
			return
		default:
			done.Started++
		}
		all := done.Started + done.Existing
		bar.Show(all, count, fmt.Sprintf("%d of %d", all, count))
	}
	var running sync.WaitGroup
	places := make(chan struct{}, startsAtOnce)
	err = m.in.each(func(number int, line []byte) error {
		input, id := bytes.Clone(line), m.nextID(line)
		select {
		case places <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		running.Go(func() {
			defer func() { <-places }()
			one(number, id, input)
		})
		return nil
	})
	running.Wait()
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err == nil && done.Started+done.Existing != count {
		err = cli.Usage("%s has changed since it was checked", m.in.name)
	}
	return done, err
}

// WhenToRetry returns how long to wait after a start that was refused for now, and what to tell the user.
func WhenToRetry(err error) (after time.Duration, advice string, refused bool) {
	if limit, ok := errors.AsType[*client.LimitedError](err); ok {
		return limit.RetryAfter, "trying again until it does\nTo continue sooner, raise the limit with \"reprise hub set\", or purge what has ended if too much is stored.", true
	}
	if overload, ok := errors.AsType[*client.OverloadedError](err); ok {
		return overload.RetryAfter, "continuing as fast as the cluster can", true
	}
	return 0, "", false
}

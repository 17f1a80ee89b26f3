//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// postActivities calls a route below /activities/.
func postActivities(ctx context.Context, n *testNode, route, body string) (status int, answer string) {
	r := httptest.NewRequestWithContext(ctx, "POST", "http://localhost"+httpapi.Path+"/activities/"+route, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:1"
	got := httptest.NewRecorder()
	httpapi.New(n.Node, nil).ServeHTTP(got, r)
	return got.Code, got.Body.String()
}

func (w *testCluster) posts(node, route, body string, status int, part string) {
	w.t.Helper()
	if got, answer := postActivities(w.t.Context(), w.nodes[node], route, body); got != status || !strings.Contains(answer, part) {
		w.t.Errorf("%s %.200s: %d %s, want %d with %q", route, body, got, answer, status, part)
	}
}

func tokenIn(it *dt.WorkItem) string { return it.GetActivityRequest().GetTags()["reprise.token"] }

func beatOf(it *dt.WorkItem) string { return fmt.Sprintf(`{"token":%q}`, tokenIn(it)) }

func writeOf(it *dt.WorkItem, stream string, index int, items string) string {
	return fmt.Sprintf(`{"token":%q,"stream":%q,"index":%d,"items":[%s]}`, tokenIn(it), stream, index, items)
}

// callWithTags lets a worker call an activity n times, in an instance that node "a" leads.
func (w *testCluster) callWithTags(p *puppet, n int, tags ...string) api.InstanceRef {
	req := startOf("script", w.idLedBy("a", fmt.Sprint(time.Now().UnixNano())), 0)
	_, err := w.nodes["a"].StartInstance(w.within(time.Minute), req)
	p.must(err)
	var calls []*dt.OrchestratorAction
	for i := range n {
		call := taskAction(int32(i+1), "speak", "")
		call.GetScheduleTask().Tags = map[string]string{}
		for _, tag := range tags {
			name, value, _ := strings.Cut(tag, "=")
			call.GetScheduleTask().Tags["reprise."+name] = value
		}
		calls = append(calls, call)
	}
	p.decide(p.next(), calls...)
	return req.Instance
}

// countedText returns the stream "counted" of an instance after its end.
func countedText(ctx context.Context, n *testNode, ref api.InstanceRef) (string, error) {
	left, _, err := readCounted(ctx, n, ref)
	var values []string
	for _, item := range left {
		values = append(values, string(item.Value))
	}
	return strings.Join(values, ","), err
}

func TestWritesByToken(t *testing.T) {
	inTheatre(t, func(t *testing.T, w *theatre) {
		p := w.puppet("c", workers.Hello{})
		ref := w.callWithTags(p, 1, "attempts=2", "backoff=1s")
		first := p.next()
		w.posts("b", "streams", writeOf(first, "counted", 0, "9,9"), 200, "{}")
		w.posts("b", "heartbeat", fmt.Sprintf(`{"token":%q,"progress":{"page":3}}`, tokenIn(first)), 200, "{}")
		p.finish(first, "")
		it := p.next()
		if got := it.GetActivityRequest().Tags["reprise.progress"]; got != `{"page":3}` {
			t.Errorf("the retry has the progress %q", got)
		}
		large := `"` + strings.Repeat("x", history.MaxStreamItemBytes) + `"`
		for i, c := range []struct {
			route, body string
			status      int
			part        string
		}{
			{"streams", writeOf(it, "counted", 2, "3"), 409, "the next one is 0"}, // it has overtaken the next one
			{"streams", writeOf(it, "counted", 0, "1,2"), 200, ""},
			{"streams", writeOf(it, "counted", 0, "1,2"), 200, ""},
			{"streams", writeOf(first, "counted", 2, "9"), 410, `"stale"`},
			{"heartbeat", beatOf(first), 410, `"stale"`},
			{"streams", writeOf(it, "notes", 0, "1"), 409, "all its streams"},
			{"streams", writeOf(it, "notes", 2, `"a"`), 200, ""},
			{"streams", writeOf(it, "counted", 2, "3"), 409, `"index"`},
			{"streams", writeOf(it, "counted", 3, "3"), 200, ""},
			{"streams", writeOf(it, "counted", 3, "3,4"), 200, ""}, // sent again with more
			{"streams", writeOf(it, "counted", 4, "7"), 409, "other items"},
			{"streams", writeOf(it, "counted", 0, "1,2"), 200, ""}, // a late copy
			{"streams", writeOf(it, "notes", 2, `"a"`), 200, ""},
			{"streams", writeOf(it, "counted", 5, ""), 200, ""},
			{"streams", writeOf(it, "counted", -1, "1"), 400, "negative"},
			{"streams", writeOf(it, "", 5, "1"), 400, "stream"},
			{"streams", writeOf(it, "counted", 5, large), 413, "an item"},
			{"streams", writeOf(it, "counted", 5, strings.Repeat("1,", 40_000)+"1"), 413, "at once"},
			{"streams", writeOf(it, "counted", 5, large+","+large+","+large), 413, "the body"},
			{"streams", beatOf(it), 400, "index"},
			{"streams", `{"index":"0"}`, 400, "index"},
			{"streams", `{"item":1}`, 400, "unknown field"},
			{"heartbeat", ``, 400, "token"},
			{"heartbeat", `{`, 400, "not JSON"},
			{"heartbeat", `{"token":"at1-AAAAAAAA"}`, 400, ""},
			{"heartbeat?taskHub=other", beatOf(it), 400, "taskHub"},
			{"heartbeat", fmt.Sprintf(`{"token":%q,"progress":%s}`, tokenIn(it), large), 413, "progress"},
		} {
			w.posts([]string{"a", "b", "c"}[i%3], c.route, c.body, c.status, c.part)
		}

		conn, err := grpc.NewClient("passthrough:///b:1", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) { return w.port(to).DialContext(ctx) }))
		p.must(err)
		defer conn.Close()
		for _, c := range []struct {
			index int64
			want  codes.Code
		}{{6, codes.FailedPrecondition}, {5, codes.OK}, {5, codes.OK}} {
			req := &reprisev1.WriteActivityStreamRequest{Token: tokenIn(it), Stream: "counted", Index: c.index, Items: [][]byte{[]byte("5")}}
			if _, err := reprisev1.NewActivityServiceClient(conn).WriteActivityStream(t.Context(), req); status.Code(err) != c.want {
				t.Errorf("over gRPC at %d: %v, want %v", c.index, err, c.want)
			}
		}

		p.finish(it, "1")
		step := p.next()
		w.posts("b", "streams", writeOf(it, "counted", 6, "6"), 410, "")
		p.decide(step, endAction(history.Completed, "1"))
		if got, err := countedText(w.within(time.Minute), w.nodes["b"], ref); got != "1,2,3,4,5" {
			t.Errorf("the stream has %s (%v)", got, err)
		}

		t.Log("the last write races with the result")
		for i := range 12 {
			ref := w.callWithTags(p, 1)
			it, answered := p.next(), make(chan int)
			go func() {
				pass(time.Duration(max(i-6, 0)) * time.Millisecond)
				code, _ := postActivities(t.Context(), w.nodes["b"], "streams", writeOf(it, "counted", 0, "1"))
				answered <- code
			}()
			pass(time.Duration(max(6-i, 0)) * time.Millisecond)
			p.finish(it, "1")
			p.decide(p.next(), endAction(history.Completed, "1"))
			got, err := countedText(w.within(time.Minute), w.nodes["c"], ref)
			if got := fmt.Sprint(<-answered, " ", got); err != nil || got != "200 1" && got != "410 " {
				t.Errorf("the answer and the stream are %q (%v)", got, err)
			}
		}

		t.Log("an attempt that has exceeded a limit fails, whatever it returns")
		w.callWithTags(p, 1)
		it = p.next()
		for i := range history.MaxStreams {
			w.posts("b", "streams", writeOf(it, fmt.Sprint("s", i), i, "1"), 200, "")
		}
		w.posts("b", "streams", writeOf(it, "more", history.MaxStreams, "1"), 413, "more")
		p.finish(it, "1")
		if got := lastNew(p.next()); got.GetTaskFailed() == nil {
			t.Errorf("the code gets %v", got)
		}
		if strings.Contains(w.logged(), "at1-") {
			t.Error("a token was logged")
		}
	})
}

func TestAttemptLearnsThatItIsCanceled(t *testing.T) {
	impatient := reprise.NewOrchestrator[int, int]("impatient")
	handsOut := reprise.NewActivity[int, int]("hands-out")
	bubble(t, func(t *testing.T, w *testCluster) {
		tokens := make(chan string, 1)
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, impatient, func(o *reprise.Orchestration, _ int) (int, error) {
				_, err := reprise.WithTimeout(o, 5*time.Second, reprise.NewActivity[int, int]("speak").Start(o, 0, reprise.HeartbeatTimeout(2*time.Second)))
				if !errors.Is(err, reprise.ErrTimeout) {
					return 0, err
				}
				return handsOut.Call(o, 0)
			})
			reprise.Bind(r, handsOut, func(ctx context.Context, _ int) (int, error) {
				tokens <- reprise.Attempt(ctx).Token()
				pass(5 * time.Second)
				return 0, nil
			})
		}
		w.three()
		p := w.puppet("c", workers.Hello{})
		learns := func(it *dt.WorkItem, cancel func()) {
			t.Helper()
			w.posts("b", "streams", writeOf(it, "counted", 0, "1"), 200, "")
			cancel()
			w.posts("b", "heartbeat", beatOf(it), 410, "")
			w.posts("c", "streams", writeOf(it, "counted", 1, "2"), 410, "")
		}
		ref := w.callWithTags(p, 1)
		learns(p.next(), func() { p.must(w.nodes["b"].Terminate(t.Context(), api.TerminateRequest{Instance: ref})) })

		w.callWithTags(p, 1, "timeout=5s")
		learns(p.next(), func() { p.decide(p.next(), endAction(history.Completed, "1")) })

		req := startOf("impatient", "go", 0)
		_, err := w.nodes["a"].StartInstance(t.Context(), req)
		p.must(err)
		it := p.next()
		pass(4 * time.Second) // a heartbeat timeout from Go has not begun yet
		learns(it, func() {
			w.posts("b", "streams", fmt.Sprintf(`{"token":%q,"stream":"counted","index":0,"items":[1]}`, <-tokens), 400, "runs in Go")
		})
		for _, ref := range []api.InstanceRef{ref, req.Instance} {
			if got, err := countedText(w.within(time.Minute), w.nodes["b"], ref); got != "" || err != nil {
				t.Errorf("the stream of %s has %q (%v)", ref.ID, got, err)
			}
		}
	})
}

func TestHeartbeatsOnWorkers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerActivityTimeout = 10 * time.Second }
		w.three()
		p := w.puppet("c", workers.Hello{})
		keepsAlive := func(it *dt.WorkItem, every time.Duration, times int) {
			t.Helper()
			for range times {
				w.posts("b", "heartbeat", beatOf(it), 200, "")
				pass(every)
			}
			if len(p.items) > 0 {
				t.Fatalf("the worker gets %v", <-p.items)
			}
		}
		w.callWithTags(p, 1)
		it := p.next()
		keepsAlive(it, 4*time.Second, 6) // beyond the limit of the node
		p.finish(it, "1")
		p.decide(p.next(), endAction(history.Completed, "1"))

		w.callWithTags(p, 2, "heartbeat-timeout=500ms")
		running, queued := p.next(), p.next() // this worker runs one at a time
		keepsAlive(running, 400*time.Millisecond, 5)
		w.crash("a") // heartbeats wait for the next leader
		keepsAlive(running, 400*time.Millisecond, 5)
		p.finish(running, "1")
		p.decide(p.next())
		step := p.next()
		failed := lastNew(step).GetTaskFailed()
		if failed.GetTaskScheduledId() != queued.GetActivityRequest().TaskId || !strings.Contains(failed.GetFailureDetails().GetErrorMessage(), "no heartbeat for longer than 500ms") {
			t.Errorf("after the silence, the code gets %v", lastNew(step))
		}
		w.posts("b", "heartbeat", beatOf(queued), 410, "")
	})
}

// speakers are workers whose attempts write to two streams through random nodes, and send requests twice.
type speakers struct {
	mu    sync.Mutex // guards nodes
	nodes []*testNode
}

const spokenItems = 60

// spoken returns the items of an attempt in "counted". Each third one of all goes to another stream.
func spoken(attempt string) (items []string) {
	for i := range spokenItems {
		if i%3 != 2 {
			items = append(items, fmt.Sprintf(`"%s %d"`, attempt, i))
		}
	}
	return items
}

func (s *speakers) post(ctx context.Context, body string) (status int, answer string) {
	s.mu.Lock()
	n := s.nodes[rand.IntN(len(s.nodes))]
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return postActivities(ctx, n, "streams", body)
}

// speak goes on after its worker has lost its node, so attempts overlap. Its result names the attempt.
func (s *speakers) speak(ctx context.Context, p *puppet, it *dt.WorkItem) {
	token, _ := history.ParseAttemptToken(tokenIn(it))
	for i := 0; i < spokenItems && ctx.Err() == nil; pass(100 * time.Millisecond) {
		body := writeOf(it, []string{"counted", "counted", "notes"}[i%3], i, fmt.Sprintf(`"%s %d"`, token.Fence, i))
		if rand.IntN(4) == 0 {
			time.AfterFunc(rand.N(time.Second), func() { s.post(ctx, body) })
		}
		switch status, answer := s.post(ctx, body); status {
		case 200:
			i++
		case 429, 503:
		case 410:
			return
		default:
			p.t.Errorf("write %d: %d %s", i, status, answer)
			return
		}
	}
	kind, m := answerTo(it)
	m.(*dt.ActivityResponse).Result.Value, _ = json.Marshal(token.Fence.String())
	_ = p.say(kind, it.CompletionToken, m) // the node may be gone
}

func (s *speakers) connect(ctx context.Context, w *testCluster, node string) {
	s.mu.Lock()
	s.nodes = []*testNode{w.nodes["a"], w.nodes["b"], w.nodes["c"]}
	s.mu.Unlock()
	p := w.puppet(node, workers.Hello{Caller: workers.Caller{Agent: "grpc-node-js"}})
	go func() {
		for {
			select {
			case it := <-p.items:
				go s.speak(ctx, p, it)
			case <-p.ended:
				return
			}
		}
	}()
}

func TestWritesByTokenThroughKills(t *testing.T) {
	listens := reprise.NewOrchestrator[int, string]("listens")
	for _, victims := range []string{"ca", "ac", "bcb"} {
		t.Run(victims, func(t *testing.T) {
			if victims != "ca" {
				dose.FullOnly(t, "it runs a cluster for each order")
			}
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind = func(r *reprise.Registry, _ string) {
					reprise.Bind(r, listens, func(o *reprise.Orchestration, _ int) (string, error) {
						return reprise.NewActivity[int, string]("speak").Call(o, 0)
					})
				}
				w.three()
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
				defer cancel()
				s := new(speakers)
				s.connect(ctx, w, "c")
				var readers sync.WaitGroup
				defer readers.Wait()
				steady := w.nodes[strings.Trim("abc", victims)]
				for _, node := range []string{"a", "b", "c"} {
					req := startOf("listens", w.idLedBy(node, "i"), 0)
					if _, err := steady.StartInstance(ctx, req); err != nil {
						t.Fatal(err)
					}
					readers.Go(func() {
						left, retractions, err := readCounted(ctx, steady, req.Instance)
						in, waited := steady.Wait(ctx, api.WaitRequest{Instance: req.Instance, Ended: true, Payloads: true})
						same := func(item history.StreamItem, want string) bool { return string(item.Value) == want }
						if !slices.EqualFunc(left, spoken(strings.Trim(string(in.Output), `"`)), same) || retractions == 0 {
							t.Errorf("%s has the result %s, and after %d retractions %d items (%v)", req.Instance.ID, in.Output, retractions, len(left), errors.Join(err, waited))
						}
					})
				}
				for _, victim := range strings.Split(victims, "") {
					pass(2 * time.Second)
					w.crash(victim)
					pass(time.Second)
					w.start(victim, 3)
					w.ready()
					s.connect(ctx, w, victim)
				}
			})
		})
	}
}

//go:build long

package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

// mayCall lists who may call each method in the task hub orders. The roles are those of callers.
const mayCall = `
/TaskHubSidecarService/CleanEntityStorage        operate administer root node
/TaskHubSidecarService/GetEntity                 read operate administer root node
/TaskHubSidecarService/GetInstance               read operate administer root node
/TaskHubSidecarService/Hello                     read work operate administer elsewhere backup metrics root node
/TaskHubSidecarService/ListInstanceIds           read operate administer root node
/TaskHubSidecarService/PurgeInstances            administer root node
/TaskHubSidecarService/QueryEntities             read operate administer root node
/TaskHubSidecarService/QueryInstances            read operate administer root node
/TaskHubSidecarService/RaiseEvent                operate administer root node
/TaskHubSidecarService/RestartInstance           operate administer root node
/TaskHubSidecarService/ResumeInstance            operate administer root node
/TaskHubSidecarService/RewindInstance            operate administer root node
/TaskHubSidecarService/SignalEntity              operate administer root node
/TaskHubSidecarService/StartInstance             operate administer root node
/TaskHubSidecarService/StreamInstanceHistory     read operate administer root node
/TaskHubSidecarService/SuspendInstance           operate administer root node
/TaskHubSidecarService/TerminateInstance         operate administer root node
/TaskHubSidecarService/WaitForInstanceCompletion read operate administer root node
/TaskHubSidecarService/WaitForInstanceStart      read operate administer root node
/TaskHubSidecarService/CreateTaskHub             administer root node
/TaskHubSidecarService/DeleteTaskHub             administer root node
/TaskHubSidecarService/SkipGracefulOrchestrationTerminations operate administer root node
/TaskHubSidecarService/GetWorkItems                    work operate administer root node
/reprise.v1.WorkerService/Work                         work operate administer root node
/TaskHubSidecarService/CompleteOrchestratorTask        work operate administer root node
/TaskHubSidecarService/CompleteActivityTask            work operate administer root node
/TaskHubSidecarService/CompleteEntityTask              work operate administer root node
/TaskHubSidecarService/AbandonTaskOrchestratorWorkItem work operate administer root node
/TaskHubSidecarService/AbandonTaskActivityWorkItem     work operate administer root node
/TaskHubSidecarService/AbandonTaskEntityWorkItem       work operate administer root node
/grpc.health.v1.Health/Check                     everybody
/grpc.health.v1.Health/List                      everybody
/grpc.health.v1.Health/Watch                     everybody
/grpc.reflection.v1.ServerReflection/ServerReflectionInfo      read work operate administer elsewhere backup metrics root node
/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo read work operate administer elsewhere backup metrics root node
/reprise.v1.ActivityService/CompleteActivity     work operate administer root node
/reprise.v1.ActivityService/FailActivity         work operate administer root node
/reprise.v1.ActivityService/HeartbeatActivity    work operate administer root node
/reprise.v1.ActivityService/WriteActivityStream  work operate administer root node
/reprise.v1.BackupService/BeginBackup            backup root node
/reprise.v1.BackupService/EndBackup              backup root node
/reprise.v1.BackupService/ReadBackup             backup root node
/reprise.v1.CallService/StreamCalls              read work operate administer elsewhere backup metrics root node
/reprise.v1.Operations/ListInstances         read operate administer root node
/reprise.v1.Operations/CountInstances        read operate administer root node
/reprise.v1.Operations/GetOverview           read operate administer root node
/reprise.v1.Operations/GetCodeInUse          read operate administer root node
/reprise.v1.Operations/ListWorkers           read operate administer root node
/reprise.v1.Operations/Why                   read operate administer root node
/reprise.v1.Operations/GetTimeline           read operate administer root node
/reprise.v1.Operations/GetHistoryLines       read operate administer root node
/reprise.v1.Operations/DescribeEntity        read operate administer root node
/reprise.v1.Operations/PreviewChange         read operate administer root node
/reprise.v1.Operations/PreviewRetry          read operate administer root node
/reprise.v1.Operations/PreviewResolve        read operate administer root node
/reprise.v1.Operations/GetRefusals           read operate administer root node
/reprise.v1.Operations/ListBatches           read operate administer root node
/reprise.v1.Operations/ListFailedItems       read operate administer root node
/reprise.v1.Operations/PreviewRetryBatch     read operate administer root node
/reprise.v1.Operations/WaitForBatchRetry     read operate administer root node
/reprise.v1.Operations/RetryBatch            operate administer root node
/reprise.v1.Operations/ListUnhandled         read operate administer root node
/reprise.v1.Operations/Cancel                operate administer root node
/reprise.v1.Operations/Terminate             operate administer root node
/reprise.v1.Operations/Suspend               operate administer root node
/reprise.v1.Operations/Resume                operate administer root node
/reprise.v1.Operations/Rewind                operate administer root node
/reprise.v1.Operations/Restart               operate administer root node
/reprise.v1.Operations/Fork                  operate administer root node
/reprise.v1.Operations/RetryActivity         operate administer root node
/reprise.v1.Operations/ResolveActivity       operate administer root node
/reprise.v1.Operations/LetFail               operate administer root node
/reprise.v1.Operations/Dismiss               operate administer root node
/reprise.v1.Operations/StartJob              operate administer root node
/reprise.v1.Operations/CancelJob             operate administer root node
/reprise.v1.Operations/PreviewJob            read operate administer root node
/reprise.v1.Operations/GetJob                read operate administer root node
/reprise.v1.Operations/ListJobs              read operate administer root node
/reprise.v1.Operations/Purge                 administer root node
/reprise.v1.CancelService/CancelInstance         operate administer root node
/reprise.v1.ListService/CountInstances           read operate administer root node
/reprise.v1.WhyService/Why                       read operate administer root node
/reprise.v1.ListService/ListInstances            read operate administer root node
/reprise.v1.CreateService/CreateCluster          root node
/reprise.v1.EntityService/CallEntity             operate administer root node
/reprise.v1.NewsService/WatchChanges             read operate administer elsewhere root node
/reprise.v1.MessageService/SendMessage           operate administer root node
/reprise.v1.MessageService/SendUpdate            operate administer root node
/reprise.v1.OrchestrationService/ExecuteInstance operate administer root node
/reprise.v1.OrchestrationService/QueryInstance   read operate administer root node
/reprise.v1.OrchestrationService/UpdateInstance  operate administer root node
/reprise.v1.OrchestrationService/WatchInstance   read operate administer root node
/reprise.v1.QueueService/DeclareQueue            work operate administer root node
/reprise.v1.QueuedStartService/ExecuteQueued     operate administer root node
/reprise.v1.QueuedStartService/StartQueued       operate administer root node
/reprise.v1.Operations/Start                 operate administer root node
/reprise.v1.Operations/RaiseEvent            operate administer root node
/reprise.v1.Operations/Update                operate administer root node
/reprise.v1.Operations/SignalEntity          operate administer root node
/reprise.v1.Operations/CallEntity            operate administer root node
/reprise.v1.Operations/GetInstance           read operate administer root node
/reprise.v1.Operations/Wait                  read operate administer root node
/reprise.v1.Operations/GetHistory            read operate administer root node
/reprise.v1.Operations/Query                 read operate administer root node
/reprise.v1.Operations/GetEntity             read operate administer root node
/reprise.v1.Operations/ListEntities          read operate administer root node
/reprise.v1.Operations/CompleteActivity      work operate administer root node
/reprise.v1.Operations/FailActivity          work operate administer root node
/reprise.v1.Operations/WriteBlobPiece        work operate administer root node
/reprise.v1.Operations/ReadBlobPiece         read operate administer root node
/reprise.v1.Operations/Tag                   operate administer root node
/reprise.v1.Operations/ChangeLimiter         operate administer root node
/reprise.v1.Operations/GetLimiter            read operate administer root node
/reprise.v1.Operations/ListLimiters          read operate administer root node
/reprise.v1.ReceiptService/RaiseWithReceipt      operate administer root node
/reprise.v1.ReceiptService/SignalWithReceipt     operate administer root node
/reprise.v1.ReceiptService/StartWithReceipt      operate administer root node
/reprise.v1.RepriseService/DescribeCluster       read operate administer elsewhere root node
/reprise.v1.Operations/ListQueues                read operate administer root node
/reprise.v1.Operations/GetQueue                  read operate administer root node
/reprise.v1.Operations/ListSchedules             read operate administer root node
/reprise.v1.Operations/GetSchedule               read operate administer root node
/reprise.v1.Operations/GetTaskHub                read operate administer root node
/reprise.v1.Operations/ListReleases              read operate administer root node
/reprise.v1.Operations/DeclareQueue              work operate administer root node
/reprise.v1.Operations/ChangeQueue               operate administer root node
/reprise.v1.Operations/CreateSchedule            operate administer root node
/reprise.v1.Operations/ReplaceSchedule           operate administer root node
/reprise.v1.Operations/DeclareSchedule           operate administer root node
/reprise.v1.Operations/ResetSchedule             operate administer root node
/reprise.v1.Operations/PauseSchedule             operate administer root node
/reprise.v1.Operations/ResumeSchedule            operate administer root node
/reprise.v1.Operations/TriggerSchedule           operate administer root node
/reprise.v1.Operations/BackfillSchedule          operate administer root node
/reprise.v1.Operations/DeleteSchedule            operate administer root node
/reprise.v1.Operations/SetCanary                 operate administer root node
/reprise.v1.Operations/EndCanary                 operate administer root node
/reprise.v1.Operations/WithdrawRelease           operate administer root node
/reprise.v1.Operations/ReadmitRelease            operate administer root node
/reprise.v1.Operations/MoveRuns                  operate administer root node
/reprise.v1.Operations/DescribeCluster           read operate administer elsewhere root node
/reprise.v1.Operations/SafeToStop                read operate administer elsewhere root node
/reprise.v1.Operations/ListTaskHubs              root node
/reprise.v1.Operations/PreviewTaskHub            root node
/reprise.v1.Operations/SetTaskHub                root node
/reprise.v1.Operations/DeleteTaskHub             root node
/reprise.v1.Operations/CreateCluster             root node
/reprise.v1.Operations/UpgradeCluster            root node
/reprise.v1.Operations/FreezeCluster             root node
/reprise.v1.Operations/DescribeFreeze            root node
/reprise.v1.Operations/ThawCluster               root node
/reprise.v1.Operations/ResumeCluster             root node
/reprise.v1.Operations/DrainNode                 root node
/reprise.v1.Operations/UndoDrain                 root node
/reprise.v1.Operations/CompactNode               root node
/reprise.v1.Operations/ReplaceReplicas           root node
/reprise.v1.Operations/RemoveNode                root node
/reprise.v1.Operations/RevokeNode                root node
/reprise.v1.Operations/RevokeCertificate         root node
/reprise.v1.Operations/UndoRevocation            root node
/reprise.v1.Operations/ListRevocations           root node
/reprise.v1.RepriseService/GetInstanceDetail     read operate administer root node
/reprise.v1.RepriseService/GetRoutes             read work operate administer elsewhere backup metrics root node
/reprise.v1.RepriseService/UpgradeCluster        root node
/reprise.v1.RepriseService/SafeToStop            read operate administer elsewhere root node
/reprise.v1.RepriseService/StreamHistory         read operate administer root node
/reprise.v1.ScheduleService/CreateSchedule       operate administer root node
/reprise.v1.ScheduleService/GetSchedule          read operate administer root node
/reprise.v1.ScheduleService/ListSchedules        read operate administer root node
/reprise.v1.SignInService/ListIssuers            everybody
/reprise.v1.StreamService/ListStreams            read operate administer root node
/reprise.v1.StreamService/ReadStream             read operate administer root node
`

// Each method with each kind of credential: missing, wrong, of somebody else, expired, insufficient
// and right.
func TestWhoMayCallWhat(t *testing.T) {
	ours, foreign := newAuthority(t), newAuthority(t)
	idp, inShop := oidctest.New(t), oidctest.Claims{"groups": "shop"}
	scraper, hash := access.NewToken()
	expired, expiredHash := access.NewToken()
	control, tokens := controlWithFiles(t, filepath.Join(t.TempDir(), "access.yaml"), "",
		`- {name: metrics, token: `+hash+`, roles: {"*": metrics}}`,
		`- {name: expired, token: {hash: `+expiredHash+`, expires: 2020-01-01}, roles: {"*": administer}}`,
		`issuers: {name: corp, url: "`+idp.URL+`", audience: reprise, grants: {claims: {groups: shop}, roles: {orders: operate}}}`)
	tokens["metrics"], tokens["JWT operate"] = scraper, idp.Token(inShop)
	stale := func() error { return api.ErrStale }
	s, dial := secured(t, ours, control, &fake{
		complete: func(api.CompleteRequest) error { return stale() }, beat: func(api.HeartbeatRequest) error { return stale() },
		describe:   func() (api.Cluster, error) { return api.Cluster{}, nil },
		entityFake: entityFake{entities: func(cluster.EntitiesQuery) (cluster.EntitiesList, error) { return cluster.EntitiesList{}, nil }},
		others:     others{idle{}},
	})
	unknown, _ := access.NewToken()
	callers := map[string]struct {
		conn    *grpc.ClientConn
		token   string
		refused codes.Code // with which code, if the call is not allowed
	}{
		"root": {dial(ours.sign(t, "root")), "", codes.PermissionDenied},
		"node": {dial(ours.sign(t, "n2", certs.NodeURI("n2"))), "", codes.PermissionDenied},

		"nobody":                       {dial(nil), "", codes.Unauthenticated},
		"wrong token":                  {dial(nil), unknown, codes.Unauthenticated},
		"half a token":                 {dial(nil), tokens["administer"][:20], codes.Unauthenticated},
		"wrong token with certificate": {dial(ours.sign(t, "root")), unknown, codes.Unauthenticated},
		"unknown certificate":          {dial(ours.sign(t, "stranger")), "", codes.Unauthenticated},
		"certificate like a node's":    {dial(ours.sign(t, certs.NodeURI("n1"))), "", codes.Unauthenticated},
		"expired certificate":          {dial(ours.expired(t, "root")), "", codes.Unavailable},
		"foreign certificate":          {dial(foreign.sign(t, "root")), "", codes.Unavailable},
		"foreign node":                 {dial(foreign.sign(t, "n1", certs.NodeURI("n1"))), "", codes.Unavailable},
	}
	plain := dial(nil)
	for name, token := range tokens {
		c := callers[name]
		c.conn, c.token, c.refused = plain, token, codes.PermissionDenied
		callers[name] = c
	}
	bad := idp.BadTokens(inShop)
	bad["no grant"], bad["expired static token"] = idp.Token(nil), expired
	for flaw, token := range bad {
		c := callers[flaw]
		c.conn, c.token, c.refused = plain, token, codes.Unauthenticated
		callers[flaw] = c
	}

	// Only so many calls may wait for the issuer's keys, so one fetches them first.
	if err := callBare(t.Context(), plain, "/reprise.v1.RepriseService/DescribeCluster", tokens["JWT operate"]); status.Code(err) == codes.Unavailable {
		t.Fatal(err)
	}

	want := map[string][]string{}
	for line := range strings.Lines(strings.TrimSpace(mayCall)) {
		words := strings.Fields(line)
		want[words[0]] = words[1:]
	}
	var calls sync.WaitGroup
	for service, info := range s.grpc.GetServiceInfo() {
		for _, m := range info.Methods {
			method := "/" + service + "/" + m.Name
			allowed, ok := want[method]
			if _, row := permissions[method]; !ok || !row {
				t.Errorf("%s: nobody has decided who may call it; add it to permissions and to mayCall", method)
			}
			delete(want, method)
			for name, c := range callers {
				calls.Go(func() {
					got := status.Code(callBare(t.Context(), c.conn, method, c.token))
					may := slices.Contains(allowed, strings.TrimPrefix(name, "JWT ")) || slices.Contains(allowed, "everybody") && c.refused != codes.Unavailable
					if refused := got == codes.Unauthenticated || got == codes.PermissionDenied || got == codes.Unavailable; refused == may || !may && got != c.refused {
						t.Errorf("%s by %s: %v; allowed: %v", method, name, got, may)
					}
				})
			}
		}
	}
	calls.Wait()
	if len(want) > 0 {
		t.Errorf("there is no such method: %v", want)
	}
}

// controlWithRoles returns an access control with the callers of [mayCall], and their tokens by name.
func controlWithRoles(t *testing.T) (*access.Control, map[string]string) {
	t.Helper()
	return controlWithFiles(t, filepath.Join(t.TempDir(), "access.yaml"), "")
}

func controlWithFiles(t *testing.T, file, audit string, moreLines ...string) (*access.Control, map[string]string) {
	t.Helper()
	tokens, text := map[string]string{}, "callers:\n- {name: root, certificate: root, roles: {\"*\": administer}}\n"
	for name, roles := range map[string]string{
		"read": "orders: read", "work": "orders: work", "operate": "orders: operate", "administer": "orders: administer", "elsewhere": "bills: administer",
		"backup": `"*": backup`,
	} {
		token, hash := access.NewToken()
		tokens[name] = token
		text += fmt.Sprintf("- {name: %s, token: %q, roles: {%s}}\n", name, hash, roles)
	}
	if err := os.WriteFile(file, []byte(text+strings.Join(moreLines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	control, err := access.Open(access.Config{File: file, Audit: audit, Node: "n1", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	return control, tokens
}

// Whoever may purge an instance may purge many, and nobody else.
func TestPurgingJobNeedsAdministrator(t *testing.T) {
	s := &Server{access: &access.Control{}}
	for action, role := range map[history.Action]api.Role{history.Cancel: api.RoleOperate, history.Purge: api.RoleAdminister} {
		job := api.JobParams{Change: history.Change{Action: action}}
		if c := s.callOf(t.Context(), api.StartJob.GRPCMethod(), &operationRequest{op: api.StartJob.Operation, value: job}); c.Needs.Role != role {
			t.Errorf("a job to %s needs %v, want %v", action, c.Needs.Role, role)
		}
		if need := api.PreviewJob.NeedFor(api.JobPreviewParams{JobParams: job}); need != api.Reader {
			t.Errorf("its dry run needs %+v", need)
		}
	}
}

// The audit log says what a job was started for.
func TestSubjectOfJob(t *testing.T) {
	req := &operationRequest{value: api.JobParams{Filter: history.Filter{Name: "o"}, Change: history.Change{Action: history.Purge}}}
	for id, answer := range map[string]any{"j1": operationAnswer{value: api.StartedJob{ID: "j1"}}, "": nil} {
		if got, want := subjectOf(req, answer), (api.Subject{Job: id, Change: `{"action":"purge","filter":{"name":"o"}}`}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

func TestAuditSaysWhichStepsWereChecked(t *testing.T) {
	got := subjectOf(&operationRequest{value: api.DismissParams{ID: "i", Kind: history.UnhandledCheck, Until: time.UnixMilli(9123).UTC()}}, nil)
	if want := `{"kind":"check","until":"1970-01-01T00:00:09.123Z"}`; got.Change != want || got.Instance != "i" {
		t.Errorf("got %+v, want %q", got, want)
	}
}

// callBare calls a method in the task hub orders with an empty message. A service that gets it finds
// something missing, or answers.
func callBare(ctx context.Context, conn *grpc.ClientConn, method, token string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "taskhub", "orders")
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	}
	var request any = &emptypb.Empty{}
	if strings.Contains(method, "ActivityService") { // the task hub is in the token, and not this one
		ctx = metadata.AppendToOutgoingContext(metadata.NewOutgoingContext(ctx, metadata.MD{}), "taskhub", "bills", "authorization", "Bearer "+token)
		request = &reprisev1.CompleteActivityRequest{Token: history.AttemptToken{Hub: "orders", Instance: "i", Execution: "e"}.String()}
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	_ = stream.SendMsg(request) // RecvMsg has the reason
	_ = stream.CloseSend()
	return stream.RecvMsg(&emptypb.Empty{})
}

// authority signs certificates.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{}
	signed := a.issue(t, x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	a.cert, a.key = signed.Leaf, signed.PrivateKey.(*ecdsa.PrivateKey)
	return a
}

// sign returns a certificate with a common name and URIs.
func (a *authority) sign(t *testing.T, name string, uris ...string) *tls.Certificate {
	cert := x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"n1.test"}}
	for _, text := range uris {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		cert.URIs = append(cert.URIs, u)
	}
	return a.issue(t, cert)
}

func (a *authority) expired(t *testing.T, name string) *tls.Certificate {
	return a.issue(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(-time.Minute)})
}

func (a *authority) issue(t *testing.T, cert x509.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cert.SerialNumber, cert.NotBefore = big.NewInt(1), time.Now().Add(-time.Hour)
	if cert.NotAfter.IsZero() {
		cert.NotAfter = time.Now().Add(time.Hour)
	}
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = &cert, key
	}
	der, err := x509.CreateCertificate(rand.Reader, &cert, parent, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// secured serves the backend with TLS. The function dials it with a certificate, or with none.
func secured(t *testing.T, ca *authority, control *access.Control, b Backend) (*Server, func(*tls.Certificate) *grpc.ClientConn) {
	t.Helper()
	pool := x509.NewCertPool()
	pool.AddCert(ca.cert)
	l := bufconn.Listen(1 << 20)
	s := NewFor(b, Config{Access: control, Logger: slog.New(slog.DiscardHandler), TLS: &tls.Config{
		Certificates: []tls.Certificate{*ca.sign(t, "n1", certs.NodeURI("n1"))}, ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven,
	}})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop(t.Context())
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, func(cert *tls.Certificate) *grpc.ClientConn {
		config := &tls.Config{RootCAs: pool, ServerName: "n1.test"}
		if cert != nil { // also if the node does not want it
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil }
		}
		conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(credentials.NewTLS(config)),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
}

//go:build long

package install

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// startKubernetes runs etcd, an API server and controllers on loopback, and returns a shell that knows only them.
// Without a scheduler and a kubelet, pods are admitted and stay pending.
func startKubernetes(t *testing.T) shell {
	for _, program := range []string{"helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") == "" {
			t.Skipf("the test needs %s: %v", program, err)
		}
	}
	dir, files, token := t.TempDir(), certtest.New(t).Node("kubernetes"), rand.Text()
	etcd, peer, api := "http://"+freeAddress(t), "http://"+freeAddress(t), freeAddress(t)
	config := tempFile(t, fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %q}}],
  users: [{name: test, user: {token: %q}}], contexts: [{name: test, context: {cluster: test, user: test}}]}`, api, files.CA, token))
	s := shell{".", []string{"HOME=" + dir, "KUBECONFIG=" + config, "PATH=" + os.Getenv("PATH"), "GOGC=400"}}
	host, port, _ := strings.Cut(api, ":")
	s.serve(t, "etcd", "--data-dir="+dir+"/etcd", "--unsafe-no-fsync", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	s.serve(t, "kube-apiserver", "--etcd-servers="+etcd, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=192.0.2.0/24", "--cert-dir="+dir,
		"--tls-cert-file="+files.Cert, "--tls-private-key-file="+files.Key,
		"--authorization-mode=RBAC", "--token-auth-file="+tempFile(t, token+",test,test,system:masters\n"),
		"--service-account-issuer=https://"+api, "--service-account-key-file="+files.Cert, "--service-account-signing-key-file="+files.Key)
	poll(t, func() error { return s.command(t, "kubectl", "get", "--raw=/readyz").Run() })

	// The kinds of operators, without schemas: TestChartRenders checks their fields.
	var kinds strings.Builder
	for _, k := range [][3]string{{"cert-manager.io", "v1", "Certificate"}, {"keda.sh", "v1alpha1", "ScaledObject"}, {"monitoring.coreos.com", "v1", "ServiceMonitor"}} {
		fmt.Fprintf(&kinds, `---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[4]s.%[1]s},
  spec: {group: %[1]s, scope: Namespaced, names: {kind: %[3]s, plural: %[4]s}, versions: [{name: %[2]s, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
`, k[0], k[1], k[2], strings.ToLower(k[2])+"s")
	}
	s.run(t, "kubectl", "create", "-f", tempFile(t, kinds.String()))
	s.run(t, "kubectl", "wait", "--for=condition=Established", "crd", "--all")
	s.serve(t, "kube-controller-manager", "--kubeconfig="+config, "--secure-port=0", "--bind-address="+host, "--leader-elect=false", "--kube-api-qps=500",
		"--controllers=statefulset,deployment,replicaset,job,resourcequota,serviceaccount,garbagecollector,pvc-protection")
	return s
}

// serve runs a server until the test ends.
func (s shell) serve(t *testing.T, program string, args ...string) {
	var log strings.Builder
	cmd := s.command(t, program, args...)
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", program, err, log.String()[max(0, log.Len()-1500):])
		}
	})
}

func tempFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func poll(t *testing.T, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) { // controllers do not say when they are done
		if err := try(); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// tenant is a namespace with Pod Security "restricted" and a quota. Its release is called "orders".
type tenant struct {
	t         *testing.T
	shell     shell
	namespace string
}

func newTenant(t *testing.T, s shell, name, quota string) tenant {
	n := tenant{t, s, name}
	n.kubectl("create", "-f", tempFile(t, fmt.Sprintf(`---
{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: all}, spec: {hard: {pods: 50, %s}}}`, name, quota)))
	n.await("pods", "quota", "all", "-o=jsonpath={.status.used}") // until then, it refuses nothing
	return n
}

func (n tenant) kubectl(args ...string) string {
	n.t.Helper()
	return n.shell.run(n.t, "kubectl", append([]string{"-n", n.namespace}, args...)...)
}

// await waits until the output of "kubectl get" has the text.
func (n tenant) await(text string, args ...string) {
	n.t.Helper()
	poll(n.t, func() error {
		if out := n.kubectl(append([]string{"get"}, args...)...); !strings.Contains(out, text) {
			return fmt.Errorf("%v lack %q:\n%s", args, text, out)
		}
		return nil
	})
}

// awaitPods waits until the pods have these components, in the order of their names.
func (n tenant) awaitPods(components string) {
	n.t.Helper()
	n.await("<"+components+">", "pods", `-o=jsonpath=<{.items[*].metadata.labels.app\.kubernetes\.io/component}>`)
}

func (n tenant) helm(chart string, flags ...string) []string {
	return append([]string{"upgrade", "--install", "orders", chart, "-n", n.namespace, "--reuse-values"}, flags...)
}

func (n tenant) upgrade(flags ...string) {
	n.t.Helper()
	n.shell.run(n.t, "helm", n.helm(chartDir, flags...)...)
}

func (n tenant) refuses(set, why string) {
	n.t.Helper()
	if out, err := n.shell.command(n.t, "helm", n.helm(chartDir, "--set", set)...).CombinedOutput(); err == nil || !strings.Contains(string(out), why) {
		n.t.Fatalf("with %s: %v, want an error with %q:\n%s", set, err, why, out)
	}
}

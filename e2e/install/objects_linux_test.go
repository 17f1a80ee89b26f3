//go:build long

package install

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	chartDir  = checkout + "/deploy/helm/reprise"
	namespace = "shop"
)

// chart renders the Helm chart.
type chart struct {
	helm    shell
	decoder string // the program tools/manifests
}

func openChart(t *testing.T) chart {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the test needs helm: %v", err)
	}
	home := t.TempDir() // so helm knows no cluster
	c := chart{shell{".", []string{"HOME=" + home}}, filepath.Join(home, "manifests")}
	build(t, checkout+"/tools", "./manifests", c.decoder)
	return c
}

func build(t *testing.T, dir, pkg, program string) {
	t.Helper()
	developer(dir, "CGO_ENABLED=0").run(t, "go", "build", "-trimpath", "-buildvcs=false", "-o", program, pkg)
}

// template returns the arguments of helm for the release "orders", with a file of testdata/chart.
func template(values string, flags ...string) []string {
	return append([]string{"template", "orders", chartDir, "--namespace", namespace, "--set=createCluster=true", "-f", "testdata/chart/" + values + ".yaml"}, flags...)
}

// render returns the objects of a release, after strict decoding with the types of Kubernetes.
func (c chart) render(t *testing.T, values string, flags ...string) (all objects) {
	t.Helper()
	out, err := c.decode(t, c.helm.run(t, "helm", template(values, flags...)...))
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := json.Unmarshal(out, &all); err != nil {
		t.Fatal(err)
	}
	return all
}

func (c chart) decode(t *testing.T, manifests string) ([]byte, error) {
	cmd := c.helm.command(t, c.decoder)
	cmd.Stdin = strings.NewReader(manifests)
	out, err := cmd.CombinedOutput()
	return bytes.TrimSpace(out), err
}

type objects []object

func (all objects) of(kind string) objects {
	return slices.DeleteFunc(slices.Clone(all), func(o object) bool { return o.Kind != kind })
}

func (all objects) one(t *testing.T, kind string) object {
	t.Helper()
	found := all.of(kind)
	if len(found) != 1 {
		t.Fatalf("the release has %d of the kind %s, want one", len(found), kind)
	}
	return found[0]
}

// object has the fields that the tests use, of all kinds.
type object struct {
	Kind     string
	Metadata metadata
	Spec     struct {
		// StatefulSet, Job and CronJob
		Replicas                         int
		ServiceName, PodManagementPolicy string
		Template                         podTemplate
		VolumeClaimTemplates             []struct{ Metadata metadata }
		JobTemplate                      struct {
			Spec struct{ Template podTemplate }
		}

		// Service, PodDisruptionBudget and ServiceMonitor
		Selector                 map[string]any
		ClusterIP                string
		PublishNotReadyAddresses bool
		Endpoints                []endpoint

		// NetworkPolicy
		Ingress []struct{ From []any }

		// Certificate
		SecretName     string
		URIs, DNSNames []string

		// ScaledObject
		ScaleTargetRef struct{ Name string }
		Triggers       []struct{ Metadata struct{ Query string } }

		// PrometheusRule
		Groups []struct{ Rules []struct{ Alert string } }
	}
}

// selects reports whether the selector of the object matches the labels.
func (o object) selects(labels map[string]string) bool {
	selector := o.Spec.Selector
	if inner, ok := selector["matchLabels"].(map[string]any); ok {
		selector = inner
	}
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type podTemplate struct {
	Metadata metadata
	Spec     struct {
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		TerminationGracePeriodSeconds int
		Containers                    [1]container
		Volumes                       []volume
		TopologySpreadConstraints     []struct{ TopologyKey, WhenUnsatisfiable string }
	}
}

type container struct {
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	StartupProbe, LivenessProbe, ReadinessProbe struct{ HTTPGet endpoint }
	VolumeMounts                                []struct{ Name, MountPath, SubPathExpr string }
	Resources                                   struct{ Limits map[string]string }
}

type volume struct {
	Name                  string
	PersistentVolumeClaim struct{ ClaimName string }
	Projected             struct {
		DefaultMode os.FileMode
		Sources     []struct {
			Secret struct {
				Name     string
				Optional bool
				Items    []struct{ Key, Path string }
			}
		}
	}
}

// endpoint is what a probe or Prometheus asks.
type endpoint struct {
	Scheme, Port, Path string
	TLSConfig          struct {
		ServerName string
		CA         struct{ Secret secretKey }
	}
	Authorization struct{ Credentials secretKey }
	Relabelings   []struct {
		SourceLabels []string
		TargetLabel  string
	}
}

type secretKey struct{ Name, Key string }

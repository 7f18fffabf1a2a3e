//go:build system && integration

package operations

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/e2e"
)

const (
	nodeManifests     = "../../../../configs/kubernetes/nodes"
	fourNodeManifests = "../../../../configs/kubernetes/four-nodes"
)

// kubectl runs a command in the namespace test. A warning, such as of pod security, fails it.
func (k *controlPlane) kubectl(args ...string) string {
	k.Helper()
	program := os.Getenv("TEST_TAE_KUBECTL")
	if program == "" {
		k.Fatal("TEST_TAE_KUBECTL is not set; run .ci/install, then make test-integration")
	}
	k.write("kubeconfig", fmt.Sprintf(`
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%d", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: test}}]
current-context: test
`, k.port, k.token))
	common := []string{"--kubeconfig", filepath.Join(k.dir, "kubeconfig"), "--cache-dir", filepath.Join(k.dir, "cache"), "--warnings-as-errors"}
	var stderr strings.Builder
	cmd := exec.CommandContext(k.Context(), program, append(common, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		k.Fatalf("kubectl %s: %v\n%s", args, err, &stderr)
	}
	return string(out)
}

// A workload is a Job or StatefulSet, as the API server has stored it.
type workload struct {
	Spec struct {
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				Containers []struct {
					Args []string
					Env  []struct{ Name, Value string }
				}
				Volumes []struct {
					PersistentVolumeClaim struct{ ClaimName string }
					ConfigMap             struct{ Name string }
					Secret                struct{ SecretName string }
				}
			}
		}
	}
}

func (k *controlPlane) decode(resource string, into any) {
	k.Helper()
	k.check(json.Unmarshal([]byte(k.call("GET", resource, "")), into))
}

// applyNodes applies the kustomization in the guide's two steps.
func (k *controlPlane) applyNodes() {
	for _, step := range []struct{ label, each string }{
		{"step=init", "job.batch/tae-init-%[1]s persistentvolumeclaim/tae-%[1]s"},
		{"step=run", "service/tae-%[1]s statefulset.apps/tae-%[1]s"},
	} {
		var want []string
		for _, name := range []string{"n1", "n2", "n3"} {
			want = append(want, strings.Fields(fmt.Sprintf(step.each, name))...)
		}
		got := strings.Fields(k.kubectl("apply", "-k", nodeManifests, "-l", step.label, "--validate=strict", "-o", "name"))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			k.Fatalf("%s applies %q, want %q", step.label, got, want)
		}
	}
	// A node's own directory gives the same, and nothing outside the two steps.
	k.kubectl("apply", "-k", nodeManifests+"/n1")
	if got := k.kubectl("get", "configmap,secret", "-l", "app", "-o", "name"); got != "" {
		k.Errorf("the kustomization has created %s, which belongs to the operator", got)
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		if patterns := k.checkNode(name).RequireFullChecks; len(patterns) != 0 {
			k.Errorf("%s of three nodes requires full checks for %q", name, patterns)
		}
	}
	k.applyFourNodes()
}

// applyFourNodes applies one node at a time, as the guide does.
func (k *controlPlane) applyFourNodes() {
	for _, name := range e2e.OrdersNodes {
		for _, step := range []string{"init", "run"} {
			got := k.kubectl("apply", "-k", fourNodeManifests, "-l", "app=tae-"+name+",step="+step, "--validate=strict", "-o", "name")
			if len(strings.Fields(got)) != 2 || strings.Count(got, "-"+name+"\n") != 2 {
				k.Fatalf("step %s of %s applies %q, want two objects of that node", step, name, got)
			}
		}
	}
	if patterns := k.checkNode("n4").RequireFullChecks; !slices.Equal(patterns, []string{"*"}) {
		k.Errorf("n4 requires full checks for %q, want all keysets", patterns)
	}
}

// checkNode checks that a node's objects refer to each other, and to no other node's.
// It returns the settings with which the node would run.
func (k *controlPlane) checkNode(name string) *config.Node {
	own := "tae-" + name
	var job, set workload
	var service struct {
		Spec struct{ Selector map[string]string }
	}
	k.decode("/apis/batch/v1/namespaces/test/jobs/tae-init-"+name, &job)
	k.decode("/apis/apps/v1/namespaces/test/statefulsets/"+own, &set)
	k.decode(kubeNamespace+"services/"+own, &service)
	want := map[string]string{"app": own} // a StatefulSet's selector cannot be changed later
	if labels := set.Spec.Template.Metadata.Labels; !maps.Equal(labels, want) || !maps.Equal(service.Spec.Selector, want) {
		k.Errorf("%s: the pod has %v and the service selects %v, want %v", name, labels, service.Spec.Selector, want)
	}
	for _, v := range slices.Concat(job.Spec.Template.Spec.Volumes, set.Spec.Template.Spec.Volumes) {
		if got := v.PersistentVolumeClaim.ClaimName + v.ConfigMap.Name + v.Secret.SecretName; got != own {
			k.Errorf("%s mounts %q, want %q", name, got, own)
		}
	}
	return k.playKubelet(name, job, set)
}

// playKubelet runs the Job's command, and loads the result with the StatefulSet's variables.
func (k *controlPlane) playKubelet(name string, job, set workload) *config.Node {
	dir := k.TempDir()
	mounts := strings.NewReplacer("/data/", dir+"/", "/secret/", dir+"/")
	k.check(os.WriteFile(filepath.Join(dir, "passphrase"), []byte(kubePassword), 0o440))
	var args, environment []string
	for _, arg := range job.Spec.Template.Spec.Containers[0].Args {
		args = append(args, mounts.Replace(arg))
	}
	out, err := exec.Command(filepath.Join(e2e.Bin, "tae-node"), args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), name+".example.org") {
		k.Fatalf("%s: got %v, want its descriptor:\n%s", name, err, out)
	}
	for _, variable := range set.Spec.Template.Spec.Containers[0].Env {
		environment = append(environment, variable.Name+"="+variable.Value)
	}
	settings, err := config.LoadNode(filepath.Join(dir, "node", "node.yaml"), environment)
	k.check(err)
	if settings.Name != name || !settings.WatchConfig {
		k.Errorf("got the name %s and watch_config %v, want %s and true", settings.Name, settings.WatchConfig, name)
	}
	return settings
}

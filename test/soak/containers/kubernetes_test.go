package containers

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	namespace = "streams"
	core      = "/api/v1/namespaces/" + namespace
	apiServer = "https://127.0.0.1:6443"
)

// kubernetes is a control plane on the loopback of the tests' network namespace, with three machines in
// three zones.
type kubernetes struct {
	*engine
	token, config string
	client        *http.Client
}

func startKubernetes(t *testing.T) *kubernetes {
	program(t, "helm")
	k := &kubernetes{engine: newEngine(t), token: rand.Text()}
	ca, err := rig.NewAuthority()
	must(t, err)
	serving, err := ca.Issue(rig.Leaf{RSA: true})
	must(t, err)
	file := func(name, text string) string { return testkit.WriteFile(t, name, []byte(text)) }
	key, cert := file("key.pem", string(serving.KeyPEM)), file("cert.pem", string(serving.CertPEM))
	k.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}}
	k.config = file("kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": %q}}]}`,
		apiServer, file("ca.pem", string(ca.PEM())), k.token, namespace))
	k.serve("etcd", "--data-dir", filepath.Join(k.dir, "etcd"), "--listen-peer-urls=http://127.0.0.1:2380",
		"--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379")
	k.serve("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address="+k.gateway(),
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.200.0.0/24", "--tls-cert-file="+cert, "--tls-private-key-file="+key,
		"--token-auth-file="+file("tokens", k.token+",admin,admin,system:masters\n"), "--authorization-mode=RBAC",
		"--service-account-issuer="+apiServer, "--service-account-key-file="+cert, "--service-account-signing-key-file="+key,
		"--disable-admission-plugins=TaintNodesByCondition", "--feature-gates=PodTopologyLabelsAdmission=true")
	testkit.Await(t, "the API server", func(context.Context) error { return k.call("GET", "/readyz", "", nil) })
	shared := []string{"--kubeconfig=" + k.config, "--leader-elect=false", "--secure-port=0"}
	k.serve("kube-controller-manager", append(shared,
		"--controllers=statefulset,disruption,job,garbagecollector,serviceaccount,endpointslice,persistentvolume-binder,pvc-protection")...)
	k.serve("kube-scheduler", shared...)
	k.create("/api/v1/namespaces", `{"metadata": {"name": %q, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`, namespace)
	for _, zone := range []string{"a", "b", "c"} {
		k.create("/api/v1/nodes", `{"metadata": {"name": "machine-%s", "labels": {"kubernetes.io/hostname": "machine-%[1]s", "topology.kubernetes.io/zone": %[1]q}},
			"status": {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "20"}, "conditions": [{"type": "Ready", "status": "True"}]}}`, zone)
	}
	for i := range 12 { // nothing reads their paths
		k.create("/api/v1/persistentvolumes", `{"metadata": {"name": "disk-%d"},
			"spec": {"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/disk-%[1]d"}}}`, i)
	}
	testkit.Await(t, "the controller manager", func(context.Context) error { return k.call("GET", core+"/serviceaccounts/default", "", nil) })
	return k
}

func (k *kubernetes) serve(name string, args ...string) {
	var p rig.Process
	must(k.t, p.Exec(append([]string{program(k.t, name)}, args...)...))
	k.t.Cleanup(func() {
		ended := !p.Running()
		if p.Kill(); ended {
			k.t.Errorf("%s has ended:\n%s", name, p.Tail(20))
		}
	})
}

// statusError is a refusal of the API server.
type statusError struct {
	code int
	text string
}

func (e *statusError) Error() string { return fmt.Sprint(e.code, ": ", e.text) }

func hasStatus(err error, code int) bool {
	refused, ok := errors.AsType[*statusError](err)
	return ok && refused.code == code
}

// call sends JSON to the API server, and decodes its answer unless into is nil.
func (k *kubernetes) call(method, path, body string, into any) error {
	req, err := http.NewRequest(method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+k.token)
	req.Header.Set("Content-Type", map[bool]string{true: "application/merge-patch+json", false: "application/json"}[method == http.MethodPatch])
	resp, err := k.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode >= http.StatusMultipleChoices:
		return &statusError{resp.StatusCode, string(bytes.TrimSpace(text))}
	case err != nil || into == nil:
		return err
	}
	return json.Unmarshal(text, into)
}

func (k *kubernetes) create(path, format string, args ...any) {
	k.t.Helper()
	must(k.t, k.call("POST", path, fmt.Sprintf(format, args...), nil))
}

// tool runs helm or kubectl, with a home of its own.
func (k *kubernetes) tool(name string, args ...string) (string, error) {
	cmd := exec.CommandContext(k.t.Context(), program(k.t, name), args...)
	cmd.Env = []string{"KUBECONFIG=" + k.config, "HOME=" + k.dir, "PATH=" + os.Getenv("PATH")}
	return run(cmd)
}

func (k *kubernetes) kubectl(args ...string) string {
	k.t.Helper()
	out, err := k.tool("kubectl", args...)
	must(k.t, err)
	return out
}

package containers

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

type metadata struct {
	Name, UID         string
	Labels            map[string]string
	DeletionTimestamp string
}

// pod has what the chart uses of one.
type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName, RestartPolicy    string
		InitContainers, Containers []container
		Volumes                    []volume
	}
	Status struct{ Phase string }
}

type container struct {
	Name string
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
	ReadinessProbe, LivenessProbe *httpProbe
}

type httpProbe struct {
	HTTPGet struct {
		Path, Scheme string
		Port         int
	}
	PeriodSeconds, FailureThreshold int
}

type volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	Projected             struct {
		DefaultMode os.FileMode
		Sources     []struct{ ConfigMap, Secret *struct{ Name string } }
	}
}

// kubelet stands for the kubelets of all machines, and for the cluster's DNS.
type kubelet struct {
	*kubernetes
	mu   sync.Mutex
	pods map[string]*runningPod // by uid, also those that have ended
	// hold keeps the containers of the pod with this name from starting, as a slow download would.
	hold string
}

type runningPod struct {
	pod
	*kubelet
	box     *box
	stop    context.CancelFunc
	ended   chan struct{}
	volumes map[string]string
	process rig.Process // of each container in turn

	// Guarded by kubelet.mu.
	ready    bool
	failures []string // containers that have ended badly, or failed their liveness probe
}

func startKubelet(k *kubernetes) *kubelet {
	l := &kubelet{kubernetes: k, pods: map[string]*runningPod{}}
	var work sync.WaitGroup
	k.t.Cleanup(func() {
		work.Wait()
		for _, p := range l.pods {
			if <-p.ended; k.t.Failed() {
				k.t.Logf("log of %s at %s:\n%s", p.Metadata.Name, p.box.ip, p.process.Tail(25))
			}
		}
	})
	work.Go(func() {
		for ; k.t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			if err := errors.Join(l.followPods(), l.followEndpoints()); err != nil {
				k.t.Logf("kubelet: %v", err)
			}
		}
	})
	return l
}

func (l *kubelet) followPods() error {
	var list struct{ Items []pod }
	if err := l.call("GET", core+"/pods", "", &list); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seen := range list.Items {
		p := l.pods[seen.Metadata.UID]
		if p == nil && seen.Spec.NodeName != "" {
			b, err := l.newBox()
			if err != nil {
				return err
			}
			ctx, stop := context.WithCancel(l.t.Context())
			p = &runningPod{pod: seen, kubelet: l, box: b, stop: stop, ended: make(chan struct{}), volumes: map[string]string{}}
			l.pods[seen.Metadata.UID] = p
			go p.run(ctx)
		}
		if p == nil || seen.Metadata.DeletionTimestamp == "" {
			continue
		}
		p.stop()
		select {
		case <-p.ended:
			_ = l.call("DELETE", core+"/pods/"+seen.Metadata.Name, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, seen.Metadata.UID), nil)
		default:
		}
	}
	return nil
}

// followEndpoints gives names only to the endpoints that Kubernetes calls ready, as its DNS does. The name of
// a service leads to one of them.
func (l *kubelet) followEndpoints() error {
	var list struct {
		Items []struct {
			Metadata  metadata
			Endpoints []struct {
				Addresses  []string
				Hostname   string
				Conditions struct{ Ready bool }
			}
		}
	}
	if err := l.call("GET", "/apis/discovery.k8s.io/v1/namespaces/"+namespace+"/endpointslices", "", &list); err != nil {
		return err
	}
	names := map[string]string{}
	for _, slice := range list.Items {
		service := slice.Metadata.Labels["kubernetes.io/service-name"] + "." + namespace + ".svc.cluster.local"
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				names[strings.TrimPrefix(e.Hostname+"."+service, ".")] = e.Addresses[0]
			}
		}
	}
	return l.publish(names)
}

func (p *runningPod) run(ctx context.Context) {
	defer close(p.ended)
	defer p.box.end()
	p.report("Pending", false)
	for ctx.Err() == nil && (p.held() || p.mountVolumes() != nil) {
		time.Sleep(200 * time.Millisecond)
	}
	for _, c := range p.Spec.InitContainers {
		for ctx.Err() == nil && p.runContainer(ctx, c) != 0 {
			time.Sleep(time.Second)
		}
	}
	phase := "Failed"
	for ctx.Err() == nil {
		p.report("Running", false)
		phase = map[bool]string{true: "Succeeded", false: "Failed"}[p.runContainer(ctx, p.Spec.Containers[0]) == 0]
		if p.Spec.RestartPolicy == "Never" || ctx.Err() != nil {
			break
		}
		time.Sleep(time.Second)
	}
	p.report(phase, false)
}

func (p *runningPod) held() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hold == p.Metadata.Name
}

func (p *runningPod) report(phase string, ready bool) {
	p.mu.Lock()
	p.ready = ready
	p.mu.Unlock()
	status := fmt.Sprintf(`{"metadata": {"uid": %q}, "status": {"phase": %q, "podIP": %q, "podIPs": [{"ip": %[3]q}],
		"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
		p.Metadata.UID, phase, p.box.ip, map[bool]string{true: "True", false: "False"}[ready], time.Now().UTC().Format(time.RFC3339))
	if err := p.call("PATCH", core+"/pods/"+p.Metadata.Name+"/status", status, nil); err != nil && p.t.Context().Err() == nil {
		p.t.Logf("the status of %s: %v", p.Metadata.Name, err)
	}
}

func (p *runningPod) mountVolumes() (err error) {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			p.volumes[v.Name] = filepath.Join(p.dir, p.Metadata.UID, v.Name)
			err = errors.Join(err, p.project(v))
			continue
		}
		var claim struct{ Metadata metadata }
		if err := p.call("GET", core+"/persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, "", &claim); err != nil {
			return err
		}
		dir, failed := p.engine.volume(claim.Metadata.UID)
		p.volumes[v.Name], err = dir, errors.Join(err, failed)
	}
	return err
}

// project writes the files of config maps and secrets. They belong to root and the pod's group.
func (p *runningPod) project(v volume) error {
	dir := p.volumes[v.Name]
	err := os.MkdirAll(dir, 0o755)
	for _, source := range v.Projected.Sources {
		var text struct{ Data map[string]string }
		var secret struct{ Data map[string][]byte }
		if source.Secret != nil {
			err = errors.Join(err, p.call("GET", core+"/secrets/"+source.Secret.Name, "", &secret))
		} else {
			err = errors.Join(err, p.call("GET", core+"/configmaps/"+source.ConfigMap.Name, "", &text))
			secret.Data = map[string][]byte{}
		}
		for name, data := range text.Data {
			secret.Data[name] = []byte(data)
		}
		for name, data := range secret.Data {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, v.Projected.DefaultMode))
		}
	}
	return errors.Join(err, exec.Command("chgrp", "-R", p.user, dir).Run())
}

func (p *runningPod) argv(c container, args []string) []string {
	fields := map[string]string{"metadata.name": p.Metadata.Name}
	for label, value := range p.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	var env, references []string
	for _, v := range c.Env {
		value := cmp.Or(v.Value, fields[v.ValueFrom.FieldRef.FieldPath])
		env, references = append(env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	command := []string{p.entrypoint}
	for _, arg := range args {
		command = append(command, strings.NewReplacer(references...).Replace(arg))
	}
	var mounts []mount
	for _, m := range c.VolumeMounts {
		mounts = append(mounts, mount{p.volumes[m.Name], m.MountPath, m.ReadOnly})
	}
	return p.box.argv(command, env, mounts)
}

// runContainer returns the exit code. It sends SIGTERM when ctx ends.
func (p *runningPod) runContainer(ctx context.Context, c container) int {
	if err := p.process.Exec(p.argv(c, c.Args)...); err != nil {
		p.t.Error(err)
		return -1
	}
	readiness, liveness, ready := prober{httpProbe: c.ReadinessProbe}, prober{httpProbe: c.LivenessProbe, ok: true}, false
	for ; ctx.Err() == nil && p.process.Running() && liveness.passes(p.box.ip); time.Sleep(50 * time.Millisecond) {
		if readiness.passes(p.box.ip) != ready {
			ready = !ready
			p.report("Running", ready)
		}
	}
	p.mu.Lock()
	p.ready = false
	p.mu.Unlock()
	if p.t.Context().Err() != nil {
		p.process.Kill()
		return -1
	}
	code := p.process.Terminate()
	if p.Spec.RestartPolicy != "Never" && (code != 0 || !liveness.ok) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.failures = append(p.failures, fmt.Sprintf("%s of %s: exit code %d, live %v", c.Name, p.Metadata.Name, code, liveness.ok))
	}
	return code
}

// prober keeps to the period and the threshold of a probe.
type prober struct {
	*httpProbe
	ok     bool
	failed int
	next   time.Time
}

func (p *prober) passes(ip string) bool {
	if p.httpProbe == nil || time.Now().Before(p.next) {
		return p.ok
	}
	if p.failed++; probe(p.HTTPGet.Scheme, ip, p.HTTPGet.Port, p.HTTPGet.Path) == nil {
		p.failed, p.ok = 0, true
	}
	p.ok, p.next = p.ok && p.failed < p.FailureThreshold, time.Now().Add(time.Duration(p.PeriodSeconds)*time.Second)
	return p.ok
}

// probes checks no certificate, like the kubelet.
var probes = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

func probe(scheme, ip string, port int, path string) error {
	resp, err := probes.Get(fmt.Sprintf("%s://%s:%d%s", strings.ToLower(scheme), ip, port, path))
	if err != nil {
		return err
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// readyPods returns the ready pods by name.
func (l *kubelet) readyPods() map[string]*runningPod {
	l.mu.Lock()
	defer l.mu.Unlock()
	ready := map[string]*runningPod{}
	for _, p := range l.pods {
		if p.ready {
			ready[p.Metadata.Name] = p
		}
	}
	return ready
}

// started returns all pods that there have been with a name.
func (l *kubelet) started(name string) []*runningPod {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(l.pods)), func(p *runningPod) bool { return !strings.HasPrefix(p.Metadata.Name, name) })
}

func (l *kubelet) holdPod(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hold = name
}

package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Pod is a workload: the suite's echo server, as processes of this host.
type Pod struct {
	corev1.Pod
	agent *Agent
	// ports leads from the ports of the container to those of this host.
	ports     map[int32]int
	protocols map[int32]string
	processes []*exec.Cmd
	log       podLog
}

// podLog keeps what a pod writes, line by line with its time.
type podLog struct {
	lock  sync.Mutex
	times []time.Time
	lines []string
}

func (l *podLog) Write(text []byte) (int, error) {
	l.lock.Lock()
	defer l.lock.Unlock()
	for line := range strings.Lines(string(text)) {
		l.times = append(l.times, time.Now())
		l.lines = append(l.lines, strings.TrimSuffix(line, "\n"))
	}
	return len(text), nil
}

func (l *podLog) since(start time.Time) string {
	l.lock.Lock()
	defer l.lock.Unlock()
	at := slices.IndexFunc(l.times, func(each time.Time) bool { return !each.Before(start) })
	if at < 0 {
		return ""
	}
	return strings.Join(l.lines[at:], "\n")
}

// Pods runs the workloads of Deployments, and registers them for the Services that select them.
type Pods struct {
	mesh   *Mesh
	folder string
	echo   string
	// read gives an entry of a Secret or ConfigMap, for the certificates of workloads.
	read       func(object objectKey, entry string) ([]byte, error)
	lock       sync.Mutex
	all        []*Pod
	registered map[registration]bool
	services   map[string]*corev1.Service
	// slices name the endpoints of Services without a selector.
	slices map[string]*discoveryv1.EndpointSlice
}

type registration struct {
	agent         *Agent
	service, name string
}

// NewPods builds the echo server.
func NewPods(mesh *Mesh, folder string) (*Pods, error) {
	echo := filepath.Join(folder, "echo")
	build := exec.Command("go", "build", "-o", echo, "sigs.k8s.io/gateway-api/conformance/echo-basic")
	if output, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the echo server: %w: %s", err, output)
	}
	return &Pods{
		mesh: mesh, folder: folder, echo: echo,
		registered: map[registration]bool{}, services: map[string]*corev1.Service{},
		slices: map[string]*discoveryv1.EndpointSlice{},
	}, nil
}

// Stop ends all processes.
func (p *Pods) Stop() {
	p.lock.Lock()
	defer p.lock.Unlock()
	for _, pod := range p.all {
		pod.stop()
	}
}

func (p *Pod) stop() {
	for _, process := range p.processes {
		_ = process.Process.Kill()
		_ = process.Wait()
	}
}

// List gives the pods of a namespace, or all.
func (p *Pods) List(namespace string, selector labels.Selector) []*Pod {
	p.lock.Lock()
	defer p.lock.Unlock()
	var found []*Pod
	for _, pod := range p.all {
		if (namespace == "" || pod.Namespace == namespace) && selector.Matches(labels.Set(pod.Labels)) {
			found = append(found, pod)
		}
	}
	return found
}

// Find gives one pod by its name, or by its address.
func (p *Pods) Find(matches func(*Pod) bool) *Pod {
	p.lock.Lock()
	defer p.lock.Unlock()
	if at := slices.IndexFunc(p.all, matches); at >= 0 {
		return p.all[at]
	}
	return nil
}

// Deploy starts what a Deployment asks for. What is no echo server is left out.
func (p *Pods) Deploy(object map[string]any) error {
	var deployment appsv1.Deployment
	if err := convert(object, &deployment); err != nil {
		return err
	}
	image := deployment.Spec.Template.Spec.Containers[0].Image
	if !strings.Contains(image, "/echo-") {
		return nil
	}
	replicas := 1
	if deployment.Spec.Replicas != nil {
		replicas = int(*deployment.Spec.Replicas)
	}
	for at := range replicas {
		if err := p.start(&deployment, fmt.Sprintf("%s-0-%d", deployment.Name, at)); err != nil {
			return err
		}
	}
	return p.registerAll()
}

// Remove ends the pods of a Deployment.
func (p *Pods) Remove(namespace, deployment string) error {
	p.lock.Lock()
	p.all = slices.DeleteFunc(p.all, func(pod *Pod) bool {
		if pod.Namespace != namespace || pod.Annotations["deployment"] != deployment {
			return false
		}
		pod.stop()
		return true
	})
	p.lock.Unlock()
	return p.registerAll()
}

func (p *Pods) start(deployment *appsv1.Deployment, name string) error {
	p.lock.Lock()
	defer p.lock.Unlock()
	known := func(pod *Pod) bool { return pod.Namespace == deployment.Namespace && pod.Name == name }
	if slices.ContainsFunc(p.all, known) {
		return nil
	}
	template := deployment.Spec.Template
	pod := &Pod{ports: map[int32]int{}, protocols: map[int32]string{}}
	pod.Name, pod.Namespace, pod.Labels = name, deployment.Namespace, template.Labels
	pod.Annotations = map[string]string{"deployment": deployment.Name}
	pod.Spec = template.Spec
	pod.agent = p.mesh.Agents[len(p.all)%len(p.mesh.Agents)]
	for _, agent := range p.mesh.Agents {
		if agent.Namespace == pod.Namespace && strings.Contains(pod.Namespace, "mesh") {
			pod.agent = agent
		}
	}
	// Only a name: see client.go for where it leads.
	pod.Status.PodIP = fmt.Sprintf("127.66.0.%d", len(p.all)+1)
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	if err := p.runContainer(pod, template.Spec); err != nil {
		return err
	}
	p.all = append(p.all, pod)
	return nil
}

// The ports of the echo server and the variables that set them.
type role struct {
	port     int32
	variable string
	protocol string
}

func (p *Pods) runContainer(pod *Pod, spec corev1.PodSpec) error {
	container := spec.Containers[0]
	env := []string{"POD_NAME=" + pod.Name, "NAMESPACE=" + pod.Namespace}
	mode := ""
	for _, variable := range container.Env {
		if variable.ValueFrom != nil {
			continue
		}
		value := variable.Value
		if strings.HasPrefix(value, "/") {
			file, err := p.mount(pod, spec, value)
			if err != nil {
				return err
			}
			value = file
		}
		if strings.HasSuffix(variable.Name, "_ECHO_SERVER") {
			mode = variable.Name
		}
		env = append(env, variable.Name+"="+value)
	}
	switch {
	// The one for meshes speaks everything at once; here that takes two processes.
	case strings.Contains(container.Image, "/echo-advanced"):
		if err := p.run(pod, env, role{8080, "HTTP_PORT", "http"}, role{0, "H2C_PORT", ""}); err != nil {
			return err
		}
		env = append(env, "GRPC_ECHO_SERVER=1")
		return p.run(pod, env, role{7070, "HTTP_PORT", "grpc"}, role{0, "HTTPS_PORT", ""})
	case mode == "GRPC_ECHO_SERVER":
		return p.run(pod, env, role{3000, "HTTP_PORT", "grpc"}, role{8443, "HTTPS_PORT", "tcp"})
	case mode == "TCP_ECHO_SERVER":
		return p.run(pod, env, role{3000, "TCP_PORT", "tcp"}, role{8443, "TLS_PORT", "tcp"})
	default:
		return p.run(pod, env, role{3000, "HTTP_PORT", "http"}, role{3001, "H2C_PORT", "h2c"},
			role{8443, "HTTPS_PORT", "tcp"})
	}
}

func (p *Pods) run(pod *Pod, env []string, roles ...role) error {
	first := 0
	for _, each := range roles {
		port, err := freePort()
		if err != nil {
			return err
		}
		if first == 0 {
			first = port
		}
		env = append(env, each.variable+"="+strconv.Itoa(port))
		if each.port > 0 {
			pod.ports[each.port], pod.protocols[each.port] = port, each.protocol
		}
	}
	process := exec.Command(p.echo)
	process.Env = env
	process.Stdout, process.Stderr = &pod.log, &pod.log
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		return err
	}
	pod.processes = append(pod.processes, process)
	for range 100 {
		if conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", first)); err == nil {
			return conn.Close()
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("pod %s does not listen: %s", pod.Name, pod.log.since(time.Time{}))
}

// mount writes a file of a Secret or ConfigMap to where the process finds it.
func (p *Pods) mount(pod *Pod, spec corev1.PodSpec, path string) (string, error) {
	for _, volume := range spec.Volumes {
		var resource, name string
		var items []corev1.KeyToPath
		switch {
		case volume.Secret != nil:
			resource, name, items = "secrets", volume.Secret.SecretName, volume.Secret.Items
		case volume.ConfigMap != nil:
			resource, name, items = "configmaps", volume.ConfigMap.Name, volume.ConfigMap.Items
		}
		for _, item := range items {
			if filepath.Base(path) != item.Path {
				continue
			}
			content, err := p.read(objectKey{resource, pod.Namespace, name}, item.Key)
			if err != nil {
				return "", err
			}
			file := filepath.Join(p.folder, fmt.Sprintf("%s-%s-%s", pod.Namespace, pod.Name, item.Path))
			return file, os.WriteFile(file, content, 0o600)
		}
	}
	return "", fmt.Errorf("pod %s: nothing is mounted at %s", pod.Name, path)
}

func freePort() (int, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// Serve registers the pods that a Service selects.
func (p *Pods) Serve(object map[string]any) error {
	var service corev1.Service
	if err := convert(object, &service); err != nil {
		return err
	}
	p.lock.Lock()
	p.services[service.Namespace+"/"+service.Name] = &service
	p.lock.Unlock()
	return p.registerAll()
}

// ServeSlice registers the endpoints of a Service without a selector.
func (p *Pods) ServeSlice(object map[string]any) error {
	var slice discoveryv1.EndpointSlice
	if err := convert(object, &slice); err != nil {
		return err
	}
	p.lock.Lock()
	p.slices[slice.Namespace+"/"+slice.Name] = &slice
	p.lock.Unlock()
	return p.registerAll()
}

// isBehind says whether requests to the Service may reach the pod.
func (p *Pods) isBehind(service *corev1.Service, pod *Pod) bool {
	if pod.Namespace != service.Namespace {
		return false
	}
	if len(service.Spec.Selector) > 0 {
		return labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(pod.Labels))
	}
	for _, slice := range p.slices {
		if slice.Namespace != service.Namespace || slice.Labels[discoveryv1.LabelServiceName] != service.Name {
			continue
		}
		for _, endpoint := range slice.Endpoints {
			if slices.Contains(endpoint.Addresses, pod.Status.PodIP) {
				return true
			}
		}
	}
	return false
}

// Withdraw is the contrary of Serve.
func (p *Pods) Withdraw(namespace, name string) error {
	p.lock.Lock()
	delete(p.services, namespace+"/"+name)
	p.lock.Unlock()
	return p.registerAll()
}

// registerAll brings the registrations in line with Services and pods.
func (p *Pods) registerAll() error {
	p.lock.Lock()
	defer p.lock.Unlock()
	wanted := map[registration][]string{}
	for key, service := range p.services {
		for _, pod := range p.all {
			if p.isBehind(service, pod) {
				addInstances(wanted, key, service, pod)
			}
		}
	}
	var problems []error
	for each := range p.registered {
		if _, ok := wanted[each]; !ok {
			_, err := each.agent.Run("deregister", each.service, "--instance", each.name)
			problems = append(problems, err)
			delete(p.registered, each)
		}
	}
	for each, flags := range wanted {
		if !p.registered[each] {
			args := append([]string{"register", each.service, "--instance", each.name}, flags...)
			_, err := each.agent.Run(args...)
			problems = append(problems, err)
			p.registered[each] = true
		}
	}
	return errors.Join(problems...)
}

// An instance has one protocol: a pod that speaks several is one instance for each.
func addInstances(wanted map[registration][]string, key string, service *corev1.Service, pod *Pod) {
	for _, port := range service.Spec.Ports {
		target := port.TargetPort.IntVal
		if target == 0 {
			target = port.Port
		}
		local, ok := pod.ports[target]
		if !ok {
			continue
		}
		protocol := pod.protocols[target]
		// These Services are for requests, which a BackendTLSPolicy encrypts; the others pass TLS through.
		isEncrypted := strings.HasPrefix(service.Name, "backendtlspolicy") || strings.HasSuffix(service.Name, "client-cert-validation")
		if protocol == "tcp" && (isEncrypted || port.Name == "btls") {
			protocol = "http"
		}
		instance := registration{pod.agent, key, pod.Name + "-" + protocol}
		if wanted[instance] == nil {
			wanted[instance] = []string{"--protocol", protocol}
		}
		wanted[instance] = append(wanted[instance], "--port", fmt.Sprintf("%d:%d", local, port.Port))
	}
}

func convert(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

package conformance

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/gateway-api/pkg/consts"
)

// API is as much of the Kubernetes API as the suite needs. What it writes becomes `policy apply` and
// `policy delete`; status and generation come from `policy get`. Deployments become processes.
type API struct {
	mesh *Mesh
	pods *Pods
	// lock is held for whole requests: the suite writes one object after the other.
	lock    sync.Mutex
	objects map[objectKey]map[string]any
	version int
	// addresses given to Gateways that ask for none, as a cloud would.
	addresses map[objectKey]string
}

type objectKey struct{ resource, namespace, name string }

// What an agent understands; the rest stays here.
var policyKinds = map[string]string{
	"httproutes": "HTTPRoute", "grpcroutes": "GRPCRoute", "tcproutes": "TCPRoute",
	"tlsroutes": "TLSRoute", "listenersets": "ListenerSet", "referencegrants": "ReferenceGrant", "gateways": "Gateway",
	"gatewayclasses": "GatewayClass", "services": "Service", "namespaces": "Namespace",
	"configmaps": "ConfigMap", "secrets": "Secret", "backendtlspolicies": "BackendTLSPolicy",
}

// failure is an error as Kubernetes reports it.
type failure struct {
	code            int
	reason, message string
}

func (f failure) Error() string { return f.message }

// NewAPI serves the API at a port of this host.
func NewAPI(mesh *Mesh, pods *Pods) (*API, *httptest.Server) {
	api := &API{
		mesh: mesh, pods: pods,
		objects: map[objectKey]map[string]any{}, addresses: map[objectKey]string{},
	}
	pods.read = func(key objectKey, entry string) ([]byte, error) {
		object, ok := api.objects[key]
		if !ok {
			return nil, fmt.Errorf("%v does not exist yet", key)
		}
		if object["kind"] == "ConfigMap" {
			var configMap corev1.ConfigMap
			err := convert(object, &configMap)
			return []byte(configMap.Data[entry]), err
		}
		var secret corev1.Secret
		err := convert(object, &secret)
		return secret.Data[entry], err
	}
	return api, httptest.NewServer(api)
}

// target is what a URL names.
type target struct {
	objectKey
	apiVersion, subresource string
}

// /api/v1/namespaces/NS/pods/NAME/exec, /apis/GROUP/VERSION/namespaces/NS/RESOURCE/NAME
func readTarget(path string) target {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	var found target
	if parts[0] == "api" {
		found.apiVersion, parts = parts[1], parts[2:]
	} else {
		found.apiVersion, parts = parts[1]+"/"+parts[2], parts[3:]
	}
	if parts[0] == "namespaces" && len(parts) > 2 && parts[2] != "status" {
		found.namespace, parts = parts[1], parts[2:]
	}
	parts = append(parts, "", "")
	found.resource, found.name, found.subresource = parts[0], parts[1], parts[2]
	return found
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	to := readTarget(r.URL.Path)
	if to.resource == "pods" {
		a.servePods(w, r, to)
		return
	}
	result, err := a.answer(r, to)
	if err != nil {
		refuse(w, err)
		return
	}
	reply(w, http.StatusOK, result)
}

func reply(w http.ResponseWriter, code int, result any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(result)
}

func refuse(w http.ResponseWriter, err error) {
	problem, ok := err.(failure)
	if !ok {
		problem = failure{http.StatusUnprocessableEntity, "Invalid", err.Error()}
	}
	reply(w, problem.code, map[string]any{
		"kind": "Status", "apiVersion": "v1", "status": "Failure",
		"reason": problem.reason, "message": problem.message, "code": problem.code,
	})
}

func (a *API) answer(r *http.Request, to target) (any, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	a.lock.Lock()
	defer a.lock.Unlock()
	switch r.Method {
	case http.MethodPost:
		object := map[string]any{}
		if err := json.Unmarshal(body, &object); err != nil {
			return nil, err
		}
		to.name, _ = metadataOf(object)["name"].(string)
		if _, exists := a.objects[to.objectKey]; exists {
			return nil, failure{http.StatusConflict, "AlreadyExists", to.name + " exists"}
		}
		return a.write(to, object)
	case http.MethodPut:
		object := map[string]any{}
		if err := json.Unmarshal(body, &object); err != nil {
			return nil, err
		}
		return a.write(to, object)
	case http.MethodPatch:
		return a.patch(to, body)
	case http.MethodDelete:
		return a.delete(to)
	}
	if to.name != "" {
		return a.read(to)
	}
	return a.list(to, r.URL.Query().Get("labelSelector"))
}

func metadataOf(object map[string]any) map[string]any {
	fields, _ := object["metadata"].(map[string]any)
	return fields
}

func (a *API) write(to target, object map[string]any) (any, error) {
	if to.subresource == "status" {
		return a.read(to)
	}
	if err := a.realize(to, object); err != nil {
		return nil, err
	}
	fields := metadataOf(object)
	a.version++
	fields["resourceVersion"] = fmt.Sprint(a.version)
	fields["uid"] = to.resource + to.namespace + to.name
	if known, ok := a.objects[to.objectKey]; ok {
		fields["creationTimestamp"] = metadataOf(known)["creationTimestamp"]
	} else {
		fields["creationTimestamp"] = time.Now().UTC().Format(time.RFC3339)
	}
	a.objects[to.objectKey] = object
	return a.read(to)
}

// realize makes the object true: in the mesh, or as processes.
func (a *API) realize(to target, object map[string]any) error {
	if kind, ok := policyKinds[to.resource]; ok {
		applied := map[string]any{}
		if err := convert(object, &applied); err != nil {
			return err
		}
		applied["kind"], applied["apiVersion"] = kind, to.apiVersion
		if to.resource == "gateways" {
			a.address(to.objectKey, applied)
		}
		err := a.mesh.Change("apply", applied)
		// Kubernetes lets anything replace a working authority; an agent wants it deleted first.
		if err != nil && kind == "ConfigMap" && strings.Contains(err.Error(), "the version in force stays") {
			if err = a.mesh.Change("delete", applied); err == nil {
				err = a.mesh.Change("apply", applied)
			}
		}
		if err != nil {
			return err
		}
	}
	switch to.resource {
	case "deployments":
		// The certificates of workloads come after their Deployments.
		go a.deploy(object)
	case "services":
		return a.pods.Serve(object)
	case "endpointslices":
		return a.pods.ServeSlice(object)
	}
	return nil
}

const deployPatience = 10 * time.Minute

func (a *API) deploy(object map[string]any) {
	for start := time.Now(); time.Since(start) < deployPatience; time.Sleep(time.Second) {
		a.lock.Lock()
		err := a.pods.Deploy(object)
		a.lock.Unlock()
		if err == nil {
			return
		}
		fmt.Println("deployment:", err)
	}
}

func (a *API) address(key objectKey, gateway map[string]any) {
	spec, _ := gateway["spec"].(map[string]any)
	if spec["addresses"] != nil {
		return
	}
	if a.addresses[key] == "" {
		a.addresses[key] = fmt.Sprintf("127.67.0.%d", len(a.addresses)+1)
	}
	spec["addresses"] = []any{map[string]any{"type": "IPAddress", "value": a.addresses[key]}}
}

func (a *API) patch(to target, body []byte) (any, error) {
	known, err := a.read(to)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(known)
	if err != nil {
		return nil, err
	}
	patched, err := jsonpatch.MergePatch(text, body)
	if err != nil {
		return nil, err
	}
	object := map[string]any{}
	if err := json.Unmarshal(patched, &object); err != nil {
		return nil, err
	}
	return a.write(to, object)
}

func (a *API) delete(to target) (any, error) {
	object, ok := a.objects[to.objectKey]
	if !ok {
		return nil, missing(to)
	}
	delete(a.objects, to.objectKey)
	switch to.resource {
	case "deployments":
		return object, a.pods.Remove(to.namespace, to.name)
	case "services":
		if err := a.pods.Withdraw(to.namespace, to.name); err != nil {
			return nil, err
		}
	}
	if kind, ok := policyKinds[to.resource]; ok {
		object["kind"], object["apiVersion"] = kind, to.apiVersion
		return object, a.mesh.Change("delete", object)
	}
	return object, nil
}

func missing(to target) error {
	return failure{http.StatusNotFound, "NotFound", fmt.Sprintf("%s %s/%s not found", to.resource, to.namespace, to.name)}
}

// read adds what the mesh says of an object.
func (a *API) read(to target) (map[string]any, error) {
	known, ok := a.objects[to.objectKey]
	if !ok {
		return nil, missing(to)
	}
	object := map[string]any{}
	if err := convert(known, &object); err != nil {
		return nil, err
	}
	object["apiVersion"] = to.apiVersion
	kind, ok := policyKinds[to.resource]
	if !ok {
		return object, nil
	}
	object["kind"] = kind
	policies, err := a.mesh.Policies()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(policies, func(each Policy) bool {
		return each.Kind == kind && each.Metadata.Name == to.name && each.Metadata.Namespace == to.namespace
	})
	if at >= 0 {
		metadataOf(object)["generation"] = policies[at].Metadata.Generation
		object["status"] = policies[at].Status
	}
	return object, nil
}

func (a *API) list(to target, selector string) (any, error) {
	if to.resource == "customresourcedefinitions" {
		return installed(to), nil
	}
	wanted, err := labels.Parse(selector)
	if err != nil {
		return nil, err
	}
	items := []any{}
	for key := range a.objects {
		if key.resource != to.resource || to.namespace != "" && key.namespace != to.namespace {
			continue
		}
		object, err := a.read(target{objectKey: key, apiVersion: to.apiVersion})
		if err != nil {
			return nil, err
		}
		var fields struct{ Metadata struct{ Labels labels.Set } }
		if err := convert(object, &fields); err != nil {
			return nil, err
		}
		if wanted.Matches(fields.Metadata.Labels) {
			items = append(items, object)
		}
	}
	kind := cmp.Or(policyKinds[to.resource], "Deployment") + "List"
	return map[string]any{"kind": kind, "apiVersion": to.apiVersion, "metadata": map[string]any{}, "items": items}, nil
}

// installed says which version of Gateway API is there: that of the suite.
func installed(to target) any {
	definition := map[string]any{"metadata": map[string]any{
		"name": "httproutes.gateway.networking.k8s.io",
		"annotations": map[string]any{
			consts.BundleVersionAnnotation: consts.BundleVersion, consts.ChannelAnnotation: "experimental",
		},
	}}
	return map[string]any{
		"kind": "CustomResourceDefinitionList", "apiVersion": to.apiVersion,
		"metadata": map[string]any{}, "items": []any{definition},
	}
}

func (a *API) servePods(w http.ResponseWriter, r *http.Request, to target) {
	if to.name == "" {
		selector, err := labels.Parse(r.URL.Query().Get("labelSelector"))
		if err != nil {
			refuse(w, err)
			return
		}
		list := corev1.PodList{}
		list.Kind, list.APIVersion = "PodList", "v1"
		for _, pod := range a.pods.List(to.namespace, selector) {
			list.Items = append(list.Items, pod.Pod)
		}
		reply(w, http.StatusOK, list)
		return
	}
	pod := a.pods.Find(func(pod *Pod) bool { return pod.Namespace == to.namespace && pod.Name == to.name })
	if pod == nil {
		refuse(w, missing(to))
		return
	}
	switch to.subresource {
	case "log":
		since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("sinceTime"))
		_, _ = io.WriteString(w, pod.log.since(since))
	case "exec":
		serveExec(w, r, func(args []string, output io.Writer) error {
			return a.pods.request(pod, args, output)
		})
	default:
		reply(w, http.StatusOK, pod.Pod)
	}
}

package conformance

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"grapevine.dev/conformance/echo"
)

// serveExec runs a command for `kubectl exec`: an upgraded connection with a stream for each output.
func serveExec(w http.ResponseWriter, r *http.Request, run func(args []string, output io.Writer) error) {
	if _, err := httpstream.Handshake(r, w, []string{"v4.channel.k8s.io"}); err != nil {
		return
	}
	opened := make(chan httpstream.Stream, 4)
	accept := func(stream httpstream.Stream, _ <-chan struct{}) error {
		opened <- stream
		return nil
	}
	connection := spdy.NewResponseUpgrader().UpgradeResponse(w, r, accept)
	if connection == nil {
		return
	}
	defer connection.Close()
	streams := map[string]httpstream.Stream{}
	for len(streams) < 3 {
		select {
		case stream := <-opened:
			streams[stream.Headers().Get("streamType")] = stream
		case <-time.After(10 * time.Second):
			return
		}
	}
	err := run(r.URL.Query()["command"], streams["stdout"])
	status := map[string]any{"status": "Success"}
	if err != nil {
		status = map[string]any{"status": "Failure", "message": err.Error()}
	}
	_ = json.NewEncoder(streams["error"]).Encode(status)
	for _, stream := range streams {
		_ = stream.Close()
	}
	select {
	case <-connection.CloseChan():
	case <-time.After(time.Second):
	}
}

// resolve is the DNS of the pod, and the network where its answer leads.
func (p *Pods) resolve(pod *Pod, host string) string {
	name, port, err := net.SplitHostPort(host)
	if err != nil {
		name, port = host, ""
	}
	if to := p.Find(func(each *Pod) bool { return each.Status.PodIP == name }); to != nil {
		container, _ := strconv.Atoi(port)
		return fmt.Sprintf("127.0.0.1:%d", to.ports[int32(container)])
	}
	if !strings.Contains(name, ".") {
		name += "." + pod.Namespace
	}
	name += ".mesh"
	if port == "" {
		return name
	}
	return net.JoinHostPort(name, port)
}

// request sends requests through the proxy of the pod's agent.
func (p *Pods) request(pod *Pod, args []string, output io.Writer) error {
	wanted, err := echo.ReadCall(args)
	if err != nil {
		return err
	}
	wanted.URL.Host, wanted.IsProxied = p.resolve(pod, wanted.URL.Host), true
	return wanted.Send(pod.agent.proxy, output)
}

// Package echo stands in for the client in the suite's image for meshes, which cannot be built from the suite.
package echo

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	pb "sigs.k8s.io/gateway-api/conformance/echo-basic/grpcechoserver"
)

// Call is what the suite asks the echo client of a pod to do.
type Call struct {
	URL       *url.URL
	IsProxied bool
	method    string
	headers   http.Header
	count     int
}

// ReadCall takes the command line of the client.
func ReadCall(args []string) (Call, error) {
	found := Call{method: http.MethodGet, headers: http.Header{}, count: 1}
	var err error
	for at := 1; at < len(args) && err == nil; at++ {
		name, value, _ := strings.Cut(args[at], "=")
		switch {
		case name == "--method":
			found.method = value
		case name == "--count":
			found.count, err = strconv.Atoi(value)
		case name == "-H":
			at++
			header, text, _ := strings.Cut(args[at], ":")
			found.headers.Add(header, text)
		default:
			found.URL, err = url.Parse(args[at])
		}
	}
	return found, err
}

// Send makes the calls over connections to an address, and prints what came back in the form that the
// suite reads.
func (c Call) Send(address string, output io.Writer) error {
	if c.URL.Scheme == "grpc" {
		return sendGRPC(address, c, output)
	}
	return sendHTTP(address, c, output)
}

func sendHTTP(address string, wanted Call, output io.Writer) error {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		},
		DisableCompression: true,
	}
	defer transport.CloseIdleConnections()
	for range wanted.count {
		request := &http.Request{Method: wanted.method, URL: &url.URL{
			Scheme: "http", Host: wanted.URL.Host,
			Opaque: wanted.URL.EscapedPath(), RawQuery: wanted.URL.RawQuery,
		}, Header: wanted.headers.Clone(), Host: wanted.headers.Get("Host")}
		if wanted.IsProxied {
			// The absolute form, with which a Host header may differ.
			request.URL.Opaque = "//" + wanted.URL.Host + request.URL.Opaque
		}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			return err
		}
		print(output, response.StatusCode, response.Header, body)
	}
	return nil
}

// print writes what the echo server of a mesh and its client would.
func print(output io.Writer, code int, headers http.Header, body []byte) {
	fmt.Fprintf(output, "[0] StatusCode=%d\n", code)
	for name, values := range headers {
		fmt.Fprintf(output, "[0] ResponseHeader=%s:%s\n", name, strings.Join(values, ","))
	}
	var seen struct {
		Pod, Host, Method, Proto, Path string
		Headers                        http.Header
	}
	if json.Unmarshal(body, &seen) == nil {
		fmt.Fprintf(output, "[0 body] Hostname=%s\n[0 body] Method=%s\n[0 body] Proto=%s\n[0 body] URL=%s\n",
			seen.Pod, seen.Method, seen.Proto, seen.Path)
		fmt.Fprintf(output, "[0 body] Host=%s\n", seen.Host)
		for name, values := range seen.Headers {
			fmt.Fprintf(output, "[0 body] RequestHeader=%s:%s\n", name, strings.Join(values, ","))
		}
	} else {
		fmt.Fprintf(output, "[0 body] %s\n", body)
	}
	fmt.Fprintln(output)
}

func sendGRPC(address string, wanted Call, output io.Writer) error {
	connection, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(wanted.URL.Host))
	if err != nil {
		return err
	}
	defer connection.Close()
	client := pb.NewGrpcEchoClient(connection)
	for range wanted.count {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		for name, values := range wanted.headers {
			ctx = metadata.AppendToOutgoingContext(ctx, name, strings.Join(values, ","))
		}
		response, err := client.Echo(ctx, &pb.EchoRequest{})
		cancel()
		if err != nil {
			return err
		}
		assertions := response.GetAssertions()
		fmt.Fprintf(output, "[0] StatusCode=200\n[0 body] Hostname=%s\n", assertions.GetContext().GetPod())
		for _, header := range assertions.GetHeaders() {
			fmt.Fprintf(output, "[0 body] RequestHeader=%s:%s\n", header.GetKey(), header.GetValue())
		}
		fmt.Fprintln(output)
	}
	return nil
}

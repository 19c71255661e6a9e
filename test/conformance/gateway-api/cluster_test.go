package conformance

import (
	"flag"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	v1 "sigs.k8s.io/gateway-api/apis/v1"
	official "sigs.k8s.io/gateway-api/conformance"
	confv1 "sigs.k8s.io/gateway-api/conformance/apis/v1"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
)

var (
	cluster  = flag.String("cluster", "", "the kubeconfig of a test cluster with Grapevine; there is no default")
	usable   = flag.String("free-ip", "", "an address of the gateway node that no Gateway has")
	unusable = flag.String("foreign-ip", "", "an address that no node has")
	skipped  = flag.String("leave-out", "", "the names of tests to leave out, separated by commas")
)

// TestCluster runs the suite against real Kubernetes. test/kubernetes/conformance.test.ts prepares that.
func TestCluster(t *testing.T) {
	if *cluster == "" {
		t.Skip("no cluster is given")
	}
	rests, err := clientcmd.BuildConfigFromFlags("", *cluster)
	require.NoError(t, err)
	rests.QPS = -1
	scheme, _ := kinds(t)
	options := client.Options{Scheme: scheme}
	kubernetes, err := client.New(rests, options)
	require.NoError(t, err)
	clients, err := clientset.NewForConfig(rests)
	require.NoError(t, err)

	ipAddress := v1.IPAddressType
	wanted := suite.ParseConformanceProfilesSlice(*profiles)
	conformance, err := suite.NewConformanceTestSuite(suite.ConformanceOptions{
		Client: kubernetes, ClientOptions: options, Clientset: clients, RestConfig: rests,
		ManifestFS: []fs.FS{&official.Manifests},
		ConfigurableOptions: suite.ConfigurableOptions{
			GatewayClassName: gatewayClass, ConformanceProfiles: wanted,
			SupportedFeatures: supported(wanted), SkipTests: strings.Split(*skipped, ","),
			CleanupTestResources: true, CleanupBaseResources: true,
			NamespaceLabels: map[string]string{"grapevine.dev/mesh": "enabled"},
			TimeoutConfig:   strictTimeouts(60 * time.Second), DisableParallelTests: true,
			Implementation:           confv1.Implementation{Project: "grapevine"},
			UsableNetworkAddresses:   []v1.GatewaySpecAddress{{Type: &ipAddress, Value: *usable}},
			UnusableNetworkAddresses: []v1.GatewaySpecAddress{{Type: &ipAddress, Value: *unusable}},
		},
	})
	require.NoError(t, err)
	run(t, conformance)
}

package conformance

import (
	"flag"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	clientset "k8s.io/client-go/kubernetes"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	v1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/apis/v1alpha2"
	"sigs.k8s.io/gateway-api/apis/v1alpha3"
	"sigs.k8s.io/gateway-api/apis/v1beta1"
	official "sigs.k8s.io/gateway-api/conformance"
	confv1 "sigs.k8s.io/gateway-api/conformance/apis/v1"
	"sigs.k8s.io/gateway-api/conformance/tests"
	"sigs.k8s.io/gateway-api/conformance/utils/config"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
	"sigs.k8s.io/gateway-api/pkg/features"
	"sigs.k8s.io/yaml"
)

var (
	profiles = flag.String("profiles", "MESH-HTTP,MESH-GRPC,GATEWAY-HTTP,GATEWAY-GRPC,GATEWAY-TLS,GATEWAY-TCP", "what to test")
	publish  = flag.Bool("publish", false, "write the results into docs/reference/gateway-api.md")
	only     = flag.String("only", "", "the names of tests to run, separated by commas")
)

const gatewayClass = "grapevine"

// unsupported says why a feature is left out, for the report.
var unsupported = map[features.FeatureName]string{
	features.SupportUDPRoute:              "links carry no datagrams",
	features.SupportGatewayInfrastructure: "nothing is created for a Gateway that could have labels",
}

func TestConformance(t *testing.T) {
	if *cluster != "" {
		t.Skip("a real cluster is given")
	}
	folder := t.TempDir()
	mesh, err := StartMesh(folder)
	require.NoError(t, err)
	t.Cleanup(mesh.Stop)
	pods, err := NewPods(mesh, folder)
	require.NoError(t, err)
	t.Cleanup(pods.Stop)
	api, server := NewAPI(mesh, pods)
	t.Cleanup(server.Close)

	scheme, mapper := kinds(t)
	// The suite would ask for protocol buffers.
	rests := &rest.Config{Host: server.URL, QPS: -1, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
	options := client.Options{Scheme: scheme, Mapper: mapper}
	kubernetes, err := client.New(rests, options)
	require.NoError(t, err)
	clients, err := clientset.NewForConfig(rests)
	require.NoError(t, err)
	_, err = api.write(target{objectKey: objectKey{"gatewayclasses", "", gatewayClass}, apiVersion: v1.GroupVersion.String()},
		map[string]any{"metadata": map[string]any{"name": gatewayClass}, "spec": map[string]any{"controllerName": "grapevine.dev/gateway"}})
	require.NoError(t, err)

	ipAddress := v1.IPAddressType
	wanted := suite.ParseConformanceProfilesSlice(*profiles)
	conformance, err := suite.NewConformanceTestSuite(suite.ConformanceOptions{
		Client: kubernetes, ClientOptions: options, Clientset: clients, RestConfig: rests,
		ManifestFS: []fs.FS{&official.Manifests},
		ConfigurableOptions: suite.ConfigurableOptions{
			GatewayClassName: gatewayClass, ConformanceProfiles: wanted,
			SupportedFeatures: supported(wanted), CleanupTestResources: true,
			TimeoutConfig: strictTimeouts(10 * time.Second), DisableParallelTests: true,
			Implementation:           confv1.Implementation{Project: "grapevine"},
			UsableNetworkAddresses:   []v1.GatewaySpecAddress{{Type: &ipAddress, Value: "127.68.0.1"}},
			UnusableNetworkAddresses: []v1.GatewaySpecAddress{{Type: &ipAddress, Value: "192.0.2.1"}},
		},
	})
	require.NoError(t, err)
	run(t, conformance)
}

// run runs the chosen tests, and prints the report.
func run(t *testing.T, conformance *suite.ConformanceTestSuite) {
	results := Results{verdict: map[string]string{}}
	var chosen []suite.ConformanceTest
	for _, test := range tests.ConformanceTests {
		if *only == "" || slices.Contains(strings.Split(*only, ","), test.ShortName) {
			chosen = append(chosen, results.Watch(test))
		}
	}
	// The suite has its results once its own cleanup is done, which runs before this one.
	t.Cleanup(func() {
		report, err := conformance.Report()
		require.NoError(t, err)
		text, err := yaml.Marshal(report)
		require.NoError(t, err)
		fmt.Printf("%s\n%s", text, results.Table(chosen))
		if *publish {
			require.NoError(t, results.Publish(chosen))
		}
	})
	conformance.Setup(t, chosen)
	require.NoError(t, conformance.Run(t, chosen))
}

// strictTimeouts replace those of up to three minutes, which allow for slower control planes.
func strictTimeouts(limit time.Duration) config.TimeoutConfig {
	timeouts := config.DefaultTimeoutConfig()
	for _, timeout := range []*time.Duration{
		&timeouts.GatewayMustHaveAddress, &timeouts.GatewayMustHaveCondition, &timeouts.GatewayStatusMustHaveListeners,
		&timeouts.GatewayListenersMustHaveConditions, &timeouts.ListenerSetMustHaveCondition,
		&timeouts.ListenerSetListenersMustHaveConditions, &timeouts.GWCMustBeAccepted,
		&timeouts.HTTPRouteMustNotHaveParents, &timeouts.HTTPRouteMustHaveCondition, &timeouts.TLSRouteMustHaveCondition,
		&timeouts.TCPRouteMustHaveCondition, &timeouts.UDPRouteMustHaveCondition, &timeouts.RouteMustHaveParents,
		&timeouts.LatestObservedGenerationSet, &timeouts.MaxTimeToConsistency,
	} {
		*timeout = limit
	}
	return timeouts
}

// supported are all features of the profiles except those that are known to be missing.
func supported(wanted []suite.ConformanceProfileName) []features.FeatureName {
	all := map[suite.ConformanceProfileName]suite.ConformanceProfile{
		suite.MeshHTTPConformanceProfileName:    suite.MeshHTTPConformanceProfile,
		suite.MeshGRPCConformanceProfileName:    suite.MeshGRPCConformanceProfile,
		suite.GatewayHTTPConformanceProfileName: suite.GatewayHTTPConformanceProfile,
		suite.GatewayGRPCConformanceProfileName: suite.GatewayGRPCConformanceProfile,
		suite.GatewayTLSConformanceProfileName:  suite.GatewayTLSConformanceProfile,
		suite.GatewayTCPConformanceProfileName:  suite.GatewayTCPConformanceProfile,
	}
	var found []features.FeatureName
	for _, name := range wanted {
		found = append(found, all[name].ExtendedFeatures.UnsortedList()...)
		// The profiles leave these out.
		routes := features.SetsToNamesSet(features.HTTPRouteExtendedFeatures, features.GRPCRouteExtendedFeatures)
		found = append(found, routes.UnsortedList()...)
	}
	return slices.DeleteFunc(found, func(feature features.FeatureName) bool {
		return unsupported[feature] != ""
	})
}

// kinds spares the suite to discover what it knows.
func kinds(t *testing.T) (*runtime.Scheme, meta.RESTMapper) {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		clientscheme.AddToScheme, apiextensionsv1.AddToScheme,
		v1.Install, v1beta1.Install, v1alpha2.Install, v1alpha3.Install,
	} {
		require.NoError(t, add(scheme))
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	for kind := range scheme.AllKnownTypes() {
		scope := meta.RESTScope(meta.RESTScopeNamespace)
		if slices.Contains([]string{"Namespace", "GatewayClass", "CustomResourceDefinition"}, kind.Kind) {
			scope = meta.RESTScopeRoot
		}
		plural, singular := meta.UnsafeGuessKindToResource(kind)
		plural.Resource = strings.Replace(plural.Resource, "gatewaies", "gateways", 1)
		mapper.AddSpecific(kind, plural, singular, scope)
	}
	return scheme, mapper
}

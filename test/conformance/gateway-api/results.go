package conformance

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"sigs.k8s.io/gateway-api/conformance/utils/suite"
	"sigs.k8s.io/gateway-api/pkg/features"
)

// Results notes how each test ends, for the table in docs/reference/gateway-api.md.
type Results struct {
	lock    sync.Mutex
	verdict map[string]string
}

const passed, failed = "passed", "**failed**"

// Watch gives the same test, which reports how it ended.
func (r *Results) Watch(test suite.ConformanceTest) suite.ConformanceTest {
	run := test.Test
	test.Test = func(t *testing.T, s *suite.ConformanceTestSuite) {
		defer func() {
			r.lock.Lock()
			defer r.lock.Unlock()
			r.verdict[test.ShortName] = passed
			if t.Failed() {
				r.verdict[test.ShortName] = failed
			}
		}()
		run(t, s)
	}
	return test
}

// group is the part of the specification that a test is about.
func group(test suite.ConformanceTest) string {
	for _, each := range []struct {
		feature features.FeatureName
		name    string
	}{
		{features.SupportMesh, "Mesh"},
		{features.SupportListenerSet, "ListenerSet"},
		{features.SupportBackendTLSPolicy, "BackendTLSPolicy"},
		{features.SupportGRPCRoute, "GRPCRoute"},
		{features.SupportTLSRoute, "TLSRoute"},
		{features.SupportTCPRoute, "TCPRoute"},
		{features.SupportUDPRoute, "UDPRoute"},
		{features.SupportHTTPRoute, "HTTPRoute"},
	} {
		if slices.Contains(test.Features, each.feature) {
			return each.name
		}
	}
	return "Gateway"
}

// Table is one row for each group and way to end.
func (r *Results) Table(tests []suite.ConformanceTest) string {
	names := map[string][]string{}
	for _, test := range tests {
		verdict := r.verdict[test.ShortName]
		if verdict == "" {
			verdict = whyNotRun(test)
		}
		row := fmt.Sprintf("| %s | %s |", group(test), verdict)
		names[row] = append(names[row], test.ShortName)
	}
	var rows []string
	for row, tests := range names {
		slices.Sort(tests)
		listed := strings.Join(tests, ", ")
		if strings.HasSuffix(row, "| "+passed+" |") {
			listed = ""
		}
		rows = append(rows, fmt.Sprintf("%s %d | %s |", row, len(tests), listed))
	}
	slices.Sort(rows)
	return "| about | result | count | tests that did not pass |\n|---|---|---:|---|\n" + strings.Join(rows, "\n") + "\n"
}

func whyNotRun(test suite.ConformanceTest) string {
	for _, feature := range test.Features {
		if why, ok := unsupported[feature]; ok {
			return fmt.Sprintf("not run: %s", why)
		}
	}
	return "not run"
}

const page = "../../../docs/reference/gateway-api.md"

var tableOnPage = regexp.MustCompile(`(?s)\| about \| result .*?\n\n`)

// Publish replaces the table of the page.
func (r *Results) Publish(tests []suite.ConformanceTest) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	return os.WriteFile(page, tableOnPage.ReplaceAllLiteral(text, []byte(r.Table(tests)+"\n")), 0o644)
}

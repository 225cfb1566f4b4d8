package handlers

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestKIP412ABrokerChangesItsLogLevelWithoutTheController(t *testing.T) {
	type resource = kmsg.IncrementalAlterConfigsRequestResource
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	var log strings.Builder
	b := testBroker(t)
	controller := &strictController{}
	b.d.Controller = controller
	b.d.LogLevel = new(slog.LevelVar)
	b.d.Logger = telemetry.NewLogger(&log, b.d.LogLevel, false)
	logger := func(node string, changes ...change) resource {
		return resource{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: node, Configs: changes}
	}
	alter := func(validateOnly bool, resources ...resource) []kmsg.IncrementalAlterConfigsResponseResource {
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: resources, ValidateOnly: validateOnly}
		return b.incrementalAlterConfigs(t.Context(), inVersion(1), req).(*kmsg.IncrementalAlterConfigsResponse).Resources
	}
	wantLevel := func(want string) {
		t.Helper()
		req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1"},
		}}
		if got := b.describeConfigs(t.Context(), inVersion(4), req).Resources[0].Configs; len(got) != 1 || got[0].Name != "root" || *got[0].Value != want {
			t.Fatalf("the loggers are %+v, want root at %s", got, want)
		}
	}
	debug := change{Name: "root", Value: new("DEBUG")}
	wantCodes(t, alter(true, logger("1", debug)), kerrors.None)
	wantCodes(t, alter(false,
		logger("2", debug),
		logger("1", debug, change{Name: "kafka.log", Value: new("DEBUG")}),
		logger("1", change{Name: "root", Value: new("LOUD")}),
		logger("1", change{Name: "root", Op: kmsg.IncrementalAlterConfigOpDelete}),
	), kerrors.InvalidRequest, kerrors.InvalidConfig, kerrors.InvalidConfig, kerrors.InvalidRequest)
	wantLevel("INFO")

	topic := resource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	wantCodes(t, alter(false, logger("1", debug), topic), kerrors.None, kerrors.PolicyViolation)
	wantLevel("DEBUG")
	b.d.Logger.Debug("heard")
	wantCodes(t, alter(false, logger("1", change{Name: "root", Value: new("ERROR")})), kerrors.None)
	b.d.Logger.Warn("silenced")
	if got := log.String(); !strings.Contains(got, "heard") || !strings.Contains(got, "to=ERROR") || strings.Contains(got, "silenced") {
		t.Errorf("the log:\n%s", got)
	}
	if controller.resources != 1 {
		t.Errorf("the controller saw %d resources, want only the topic", controller.resources)
	}
}

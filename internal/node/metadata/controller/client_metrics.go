package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// checkSubscriptionSyntax refuses a setting of client metrics whose value is not of its type. Kafka answers that with
// INVALID_CONFIG, and all other faults of a subscription with INVALID_REQUEST (ClientMetricsConfigs.validate).
func checkSubscriptionSyntax(r image.Resource, rec *recordschema.ConfigRecord) *kerrors.Error {
	if r.Type != image.ResourceClientMetrics || rec.Value == nil {
		return nil
	}
	key, known := config.Lookup(config.ScopeClientMetrics, rec.Name)
	if !known || parsesAs(key.Type, *rec.Value) {
		return nil
	}
	if err := config.Validate(config.ScopeClientMetrics, rec.Name, *rec.Value); err != nil {
		return kerrors.New(kerrors.InvalidConfig, "%v", err)
	}
	return nil
}

// parsesAs knows the two types that a subscription has: lists and integers.
func parsesAs(t config.Type, value string) bool {
	if t == config.TypeList {
		return !slices.Contains(config.SplitList(value), "")
	}
	_, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	return err == nil
}

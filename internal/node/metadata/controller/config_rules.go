package controller

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// scopes maps the resources whose configs can be changed to the tables of their settings.
var scopes = map[image.ResourceType]config.Scope{
	image.ResourceTopic: config.ScopeTopic, image.ResourceBroker: config.ScopeBroker,
	image.ResourceGroup: config.ScopeGroup, image.ResourceClientMetrics: config.ScopeClientMetrics,
}

// checkConfigs checks the configs that a resource would have after a change, together with
// the other settings in force on this node. Kafka uses another error code for brokers and
// subscriptions (ConfigAdminManager, ClientMetricsConfigs.validate).
func (c *Core) checkConfigs(r image.Resource, proposed map[string]string) *kerrors.Error {
	layers := c.now().Configs.BrokerLayers(c.opts.Node)
	stored := c.now().Configs.Get(r.Type, r.Name)
	code := kerrors.InvalidConfig
	var err error
	switch r.Type {
	case image.ResourceTopic:
		if err = config.ValidateTopic(stored, proposed, layers...); err == nil {
			return c.checkMirror(r.Name, proposed)
		}
	case image.ResourceGroup:
		err = config.ValidateGroup(stored, proposed, layers...)
	case image.ResourceBroker:
		code = kerrors.InvalidRequest
		changed := config.SourceDynamicBroker
		if r.Name == "" {
			changed = config.SourceDynamicDefaultBroker
		}
		others := slices.DeleteFunc(layers, func(l config.Layer) bool { return l.Source == changed })
		err = config.ValidateBroker(stored, config.Layer{Source: changed, Values: proposed}, others...)
	case image.ResourceClientMetrics:
		code, err = kerrors.InvalidRequest, config.ValidateClientMetrics(proposed)
	default:
		return kerrors.New(kerrors.InvalidRequest, "configs of resource type %v cannot be changed here", r.Type)
	}
	if err != nil {
		return kerrors.New(code, "%v", err)
	}
	return nil
}

// isList reports whether a config is a list. Only those support append and subtract.
func isList(t image.ResourceType, key string) bool {
	k, known := config.Lookup(scopes[t], key)
	return known && k.Type == config.TypeList
}

// fixedConfig returns the value of a config that nobody has changed at run time: from the
// configuration file, or else Kafka's default.
func (c *Core) fixedConfig(t image.ResourceType, key string) string {
	return config.Effective(scopes[t], c.opts.Static).String(key)
}

package controller

import (
	"cmp"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// scopes maps the resources whose configs can be changed to the tables of their settings.
var scopes = map[image.ResourceType]config.Scope{
	image.ResourceTopic: config.ScopeTopic, image.ResourceBroker: config.ScopeBroker,
	image.ResourceGroup: config.ScopeGroup, image.ResourceClientMetrics: config.ScopeClientMetrics,
}

// checkConfigs checks the configs that a resource would have after a change: those of topics and groups
// together with the settings in force on this node. Kafka uses another error code for brokers and
// subscriptions (ConfigAdminManager, ClientMetricsConfigs.validate).
func (c *Core) checkConfigs(r image.Resource, proposed map[string]string) *kerrors.Error {
	layers := c.now().Configs.BrokerLayers(c.opts.Node)
	stored := c.now().Configs.Get(r.Type, r.Name)
	code := kerrors.InvalidConfig
	var err error
	switch r.Type {
	case image.ResourceTopic:
		if err = config.ValidateTopic(stored, proposed, layers...); err == nil {
			return cmp.Or(c.checkMirror(r.Name, proposed), c.checkTruncation(r.Name, stored, proposed), c.checkPath(r.Name, stored, proposed))
		}
	case image.ResourceGroup:
		err = config.ValidateGroup(stored, proposed, layers...)
	case image.ResourceBroker:
		code = kerrors.InvalidRequest
		err = config.ValidateBrokerWithoutFile(stored, config.DynamicLayer(r.Name, proposed))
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

// Route is how a change of settings has reached the controller.
type Route int8

// The routes of a change.
const (
	Direct    Route = iota
	Forwarded       // by a broker, which has judged the settings of brokers by its own file
)

// checkDirect returns the records of a change, unless they are for brokers and do not fit this controller's file. That
// stands in for the file of a broker that was not asked, for example because it is down.
func (c *Core) checkDirect(r image.Resource, records []recordschema.MetadataRecord) ([]recordschema.MetadataRecord, error) {
	if r.Type != image.ResourceBroker {
		return records, nil
	}
	var changes []*recordschema.ConfigRecord
	for _, rec := range records {
		if change, ok := rec.(*recordschema.ConfigRecord); ok {
			changes = append(changes, change)
		}
	}
	if err := c.checkStoresReload(r, changes); err != nil {
		return nil, err
	}
	stored := c.now().Configs.Get(r.Type, r.Name)
	proposed := afterRecords(stored, changes)
	layers := c.now().Configs.BrokerLayers(c.opts.Node)
	if err := config.ValidateBroker(stored, config.DynamicLayer(r.Name, proposed), layers...); err != nil {
		return nil, kerrors.New(kerrors.InvalidRequest, "%v", err)
	}
	if err := c.opts.CheckCordon(stored[config.CordonSetting], proposed[config.CordonSetting]); err != nil {
		return nil, kerrors.New(kerrors.InvalidConfig, "%v. A controller knows only its own directories: send the change to broker %s", err, r.Name)
	}
	return records, nil
}

// checkStoresReload refuses a key or trust store for a node that is only a controller, which would never load it.
func (c *Core) checkStoresReload(r image.Resource, changes []*recordschema.ConfigRecord) error {
	id, _ := strconv.ParseInt(r.Name, 10, 32) // checked by checkResourceName
	if _, isBroker := c.now().Cluster.Broker(int32(id)); isBroker {
		return nil
	}
	for _, change := range changes {
		if change.Value != nil && config.IsListenerStore(change.Name) {
			return kerrors.New(kerrors.InvalidRequest, "%s: node %s is no broker, and reads its stores only from its configuration file", change.Name, r.Name)
		}
	}
	return nil
}

// isList reports whether a config is a list. Only those support append and subtract.
func isList(t image.ResourceType, key string) bool {
	k, known := config.Lookup(scopes[t], key)
	return known && k.Type == config.TypeList
}

// unstoredList returns the list that an append or a subtraction changes if none is stored. This node's file says nothing
// about what belongs to another broker alone.
func (c *Core) unstoredList(r image.Resource, key string) string {
	if k, _ := config.Lookup(scopes[r.Type], key); k.PerBroker && r.Name != strconv.Itoa(int(c.opts.NodeID)) {
		return config.Effective(config.ScopeBroker).String(key)
	}
	return c.fixedConfig(r.Type, key)
}

// fixedConfig returns the value of a config that nobody has changed at run time: from the
// configuration file, or else Kafka's default.
func (c *Core) fixedConfig(t image.ResourceType, key string) string {
	return config.Effective(scopes[t], c.opts.Static).String(key)
}

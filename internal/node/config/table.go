package config

import (
	"slices"
	"strings"
)

// change holds flags: when a setting can change, whether it is our own or internal, whether it can refuse a client
// (refusal.go), and whose file counts (whose.go).
type change int16

const (
	readOnly    change = 0 // with a restart; of a topic: no request changes it
	clusterWide change = 1 // at run time, for the cluster or one broker
	perBroker   change = 2 // at run time, for one named broker only
	ours        change = 4 // unknown to Apache Kafka (Key.Ours)
	internal    change = 8 // not in DescribeConfigs (Key.Internal)
)

// null means "no default" in a row.
const null = "\x00"

// row defines a setting. Nothing else has to be written for it: the fields that effect
// names are generated, and so is the reference in docs/reference/configuration.md.
type row struct {
	name   string
	typ    Type
	def    string // null if there is none
	change change
	effect effect
	limit  limit
	doc    string
}

// topicRow defines a topic setting, and where its value comes from if the topic has none.
type topicRow struct {
	broker []synonym
	row    row
}

// groupRow defines a group setting. Its type and default are those of the broker setting
// "group." + name, which also provides the value if the group has none.
type groupRow struct {
	name  string
	limit limit
	doc   string
}

func (r row) key(scope Scope) Key {
	k := Key{
		Name: r.name, Scope: scope, Type: r.typ, Doc: r.doc, Sensitive: r.typ == TypePassword,
		InForce: r.effect.reason == "", NotInForce: r.effect.reason,
		Ours: r.change&ours != 0, Internal: r.change&internal != 0,
		Validate: r.limit.check, Limits: r.limit.words, distinct: r.limit.distinct, fields: r.effect.fields,
	}
	if r.def != null {
		k.Default = &r.def
	}
	if scope == ScopeBroker || scope == ScopeTopic {
		k.ReadOnly = r.change&(clusterWide|perBroker) == 0
	}
	if scope == ScopeBroker {
		k.Whose = r.change.whose()
		k.refuses = r.change & refusalMask
		k.PerBroker = r.change&perBroker != 0
		k.Synonyms = brokerSynonyms(r.name)
	}
	return k
}

// table holds the keys of one scope, sorted by name.
type table struct {
	keys   []Key
	byName map[string]int
}

func newTable(scope Scope, groups ...[]row) *table {
	n := 0
	for _, rows := range groups {
		n += len(rows)
	}
	t := &table{keys: make([]Key, 0, n), byName: make(map[string]int, n)}
	for _, rows := range groups {
		for _, r := range rows {
			t.keys = append(t.keys, r.key(scope))
		}
	}
	t.sort()
	return t
}

func (t *table) sort() {
	slices.SortFunc(t.keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	for i, k := range t.keys {
		t.byName[k.Name] = i
	}
}

var (
	brokerTable = newTable(ScopeBroker,
		usually(ofBroker, brokerLogRows, brokerGroupRows, brokerShareRows, brokerStreamsRows, brokerTxnRows, brokerAdminRows,
			brokerRemoteRows, brokerBackupRows, brokerMiscRows, twinRows()),
		usually(ofController, brokerTokenRows),
		usually(ofEachNode, brokerNetworkRows, brokerQuorumRows, brokerSecurityRows, brokerACLRows, brokerPeerRows, brokerMemoryRows))
	topicTable   = newTopicTable()
	groupTable   = newGroupTable()
	metricsTable = newTable(ScopeClientMetrics, clientMetricsRows)
)

// twinRows returns the broker settings that are defined by the row of a topic setting.
func twinRows() []row {
	var out []row
	for _, t := range topicRows {
		if len(t.broker) != 1 {
			continue
		}
		r := t.row
		r.name, r.effect.fields = t.broker[0].name, nil
		out = append(out, r)
	}
	return out
}

func newTopicTable() *table {
	t := newTable(ScopeTopic)
	for _, r := range topicRows {
		k := r.row.key(ScopeTopic)
		k.Synonyms, k.synonyms = namesOf(r.broker), r.broker
		t.keys = append(t.keys, k)
	}
	t.sort()
	return t
}

func newGroupTable() *table {
	t := newTable(ScopeGroup, groupOnlyRows)
	for _, r := range groupRows {
		k := brokerTable.keys[brokerTable.byName["group."+r.name]]
		t.keys = append(t.keys, Key{
			Name: r.name, Scope: ScopeGroup, Type: k.Type, Default: k.Default, Doc: r.doc, InForce: k.InForce, NotInForce: k.NotInForce,
			Validate: r.limit.check, Limits: r.limit.words, distinct: r.limit.distinct, Synonyms: []string{k.Name},
			Internal: k.Internal, Low: groupLimit("min", r.name), High: groupLimit("max", r.name),
		})
	}
	t.sort()
	t.keys[t.byName["streams.assignor.name"]].Synonyms = []string{"group.streams.assignors"} // one of that list
	return t
}

// groupLimit returns the broker setting that limits a group setting, or "" if there is
// none: group.consumer.max.session.timeout.ms for consumer.session.timeout.ms.
func groupLimit(end, name string) string {
	kind, rest, _ := strings.Cut(name, ".")
	limit := "group." + kind + "." + end + "." + strings.TrimPrefix(rest, "num.")
	if _, ok := brokerTable.byName[limit]; !ok {
		return ""
	}
	return limit
}

func tableOf(scope Scope) *table {
	switch scope {
	case ScopeTopic:
		return topicTable
	case ScopeBroker:
		return brokerTable
	case ScopeGroup:
		return groupTable
	case ScopeClientMetrics:
		return metricsTable
	}
	return &table{}
}

// Topic returns the topic settings, sorted by name. The caller may change the slice.
func Topic() []Key { return slices.Clone(topicTable.keys) }

// Broker returns the broker settings, sorted by name. The caller may change the slice.
func Broker() []Key { return slices.Clone(brokerTable.keys) }

// Group returns the group settings, sorted by name. The caller may change the slice.
func Group() []Key { return slices.Clone(groupTable.keys) }

// ClientMetrics returns the settings of client metrics subscriptions (KIP-714), sorted by
// name. The caller may change the slice.
func ClientMetrics() []Key { return slices.Clone(metricsTable.keys) }

// Lookup finds a setting by name. A broker key may have Kafka's listener prefix:
// listener.name.NAME.KEY or listener.name.NAME.MECHANISM.KEY. The result then has the
// full name and no default.
func Lookup(scope Scope, name string) (Key, bool) {
	t := tableOf(scope)
	if i, ok := t.byName[name]; ok {
		return t.keys[i], true
	}
	if scope != ScopeBroker {
		return Key{}, false
	}
	base, ok := listenerBase(name)
	if !ok {
		return Key{}, false
	}
	i, ok := t.byName[base]
	if !ok {
		return Key{}, false
	}
	k := t.keys[i]
	k.Name, k.Default, k.Synonyms = name, nil, []string{name, base}
	if k.InForce && base != "max.connections" && !strings.HasPrefix(base, "ssl.") && !perLogin(base) {
		k.InForce, k.NotInForce = false, "only max.connections, ssl.* and the settings of SASL mechanisms can differ between listeners"
	}
	return k, true
}

// listenerBase removes the prefix listener.name.NAME. and, for keys that can be set per
// SASL mechanism, the mechanism (DynamicBrokerConfig.brokerConfigSynonyms).
func listenerBase(name string) (string, bool) {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return "", false
	}
	_, base, ok := strings.Cut(rest, ".")
	if !ok || base == "" {
		return "", false
	}
	for _, suffix := range mechanismKeys {
		if strings.HasSuffix(base, "."+suffix) {
			return suffix, true
		}
	}
	if mechanism, key, _ := strings.Cut(base, "."); strings.HasPrefix(key, "sasl.") && slices.Contains(mechanisms, strings.ToUpper(mechanism)) {
		return key, true
	}
	return base, true
}

var mechanismKeys = []string{
	"sasl.jaas.config", "sasl.login.callback.handler.class", "sasl.login.class",
	"sasl.server.callback.handler.class", "connections.max.reauth.ms",
}

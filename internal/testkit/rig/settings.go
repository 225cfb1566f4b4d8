package rig

import (
	"fmt"
	"slices"
	"strings"
)

// Properties returns all settings of the node as KEY=VALUE, each key once.
func (n *Node) Properties() []string {
	c := n.cluster
	all := []string{"process.roles=" + string(n.Roles), fmt.Sprint("node.id=", n.ID), "log.dirs=" + strings.Join(n.Dirs, ",")}
	if n.MetadataDir != "" {
		all = append(all, "metadata.log.dir="+n.MetadataDir)
	}
	if c.Spec.Registry && n.System != Kafka && n.Is(Broker) {
		all = append(all, "schema.registry.listener="+n.Registry())
	}
	switch c.Spec.Quorum {
	case Static:
		all = append(all, "controller.quorum.voters="+c.voters(func(v *Node) string { return fmt.Sprintf("%d@%s", v.ID, v.Addr(ControllerListener)) }))
	case Dynamic:
		all = append(all, "controller.quorum.bootstrap.servers="+c.voters(func(v *Node) string { return v.Addr(ControllerListener) }))
	case Unnamed:
	}
	return lastWins(slices.Concat(all, n.listenerSettings(), n.replicationSettings(), n.tlsSettings(), c.securitySettings(), c.Spec.Settings, n.Settings))
}

func lastWins(settings []string) (kept []string) {
	at := map[string]int{}
	for _, s := range settings {
		key, _, _ := strings.Cut(s, "=")
		if i, ok := at[key]; ok {
			kept[i] = s
			continue
		}
		at[key] = len(kept)
		kept = append(kept, s)
	}
	return kept
}

// voters lists the controllers, separated by commas.
func (c *Cluster) voters(format func(*Node) string) string {
	var all []string
	for _, n := range c.having(Controller) {
		all = append(all, format(n))
	}
	return strings.Join(all, ",")
}

func (n *Node) listenerSettings() []string {
	var own, protocols []string
	for _, l := range n.cluster.listeners {
		protocols = append(protocols, l.Name+":"+string(l.Protocol))
		if n.has(l.Name) {
			own = append(own, l.Name+"://"+n.Addr(l.Name))
		}
	}
	return []string{
		"listeners=" + strings.Join(own, ","), "listener.security.protocol.map=" + strings.Join(protocols, ","),
		"controller.listener.names=" + ControllerListener, "inter.broker.listener.name=" + n.cluster.BetweenBrokers(),
	}
}

// replicationSettings fit Apache Kafka's own topics to the cluster. Its defaults need three brokers.
func (n *Node) replicationSettings() []string {
	if n.System != Kafka {
		return nil
	}
	factor := min(3, len(n.cluster.Brokers()))
	return []string{
		fmt.Sprint("default.replication.factor=", factor), fmt.Sprint("offsets.topic.replication.factor=", factor),
		fmt.Sprint("transaction.state.log.replication.factor=", factor), fmt.Sprint("transaction.state.log.min.isr=", (factor+1)/2),
		fmt.Sprint("share.coordinator.state.topic.replication.factor=", factor), fmt.Sprint("share.coordinator.state.topic.min.isr=", (factor+1)/2),
	}
}

func (l Listener) prefix() string { return "listener.name." + strings.ToLower(l.Name) + "." }

func (n *Node) tlsSettings() []string {
	if n.cluster.CA == nil {
		return nil
	}
	all := []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + n.KeyFile(),
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + n.cluster.CAFile(),
	}
	for _, l := range n.cluster.listeners {
		if l.ClientCert {
			all = append(all, l.prefix()+"ssl.client.auth=required")
		}
	}
	return all
}

func (c *Cluster) securitySettings() (all []string) {
	s := c.Spec.Security
	if s == nil {
		return nil
	}
	for _, l := range c.Spec.Listeners {
		if l.Protocol.SASL() {
			all = append(all, saslSettings(l, s.Mechanisms, "", s.Users)...)
		}
	}
	supers := []string{"User:" + Superuser, "User:CN=" + Superuser}
	switch s.Nodes {
	case Plaintext:
		supers = append(supers, "User:ANONYMOUS")
	case SSL:
		for _, n := range c.Nodes {
			supers = append(supers, "User:CN="+n.commonName())
		}
	case SASLPlaintext, SASLSSL:
		supers = append(supers, "User:"+nodeUser)
		own := fmt.Sprintf(" username=%q password=%q", nodeUser, PasswordOf(nodeUser))
		for _, name := range []string{InternalListener, ControllerListener} {
			all = append(all, saslSettings(c.Listener(name), []string{Plain}, own, []string{nodeUser, Superuser})...)
		}
		all = append(all, "sasl.mechanism.inter.broker.protocol="+Plain, "sasl.mechanism.controller.protocol="+Plain)
	}
	if s.NoAuthorizer {
		return all
	}
	return append(all, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users="+strings.Join(supers, ";"))
}

// LoginModule returns the class that a JAAS entry names for a mechanism.
func LoginModule(mechanism string) string {
	const security = "org.apache.kafka.common.security."
	switch mechanism {
	case Plain:
		return security + "plain.PlainLoginModule"
	case Scram256, Scram512:
		return security + "scram.ScramLoginModule"
	case OAuthBearer:
		return security + "oauthbearer.OAuthBearerLoginModule"
	}
	return "com.sun.security.auth.module.Krb5LoginModule"
}

// saslSettings enable mechanisms on a listener. The entry for PLAIN has the options own, and the
// passwords of the users.
func saslSettings(l Listener, mechanisms []string, own string, users []string) []string {
	all := []string{l.prefix() + "sasl.enabled.mechanisms=" + strings.Join(mechanisms, ",")}
	for _, m := range mechanisms {
		entry := LoginModule(m) + " required"
		if m == Plain {
			entry += own
			for _, user := range users {
				entry += fmt.Sprintf(" user_%s=%q", user, PasswordOf(user))
			}
		}
		all = append(all, l.prefix()+strings.ToLower(m)+".sasl.jaas.config="+entry+";")
	}
	return all
}

// ScramUsers returns the first credentials of the cluster, as values of --add-scram.
func (c *Cluster) ScramUsers() (all []string) {
	if c.Spec.Security == nil {
		return nil
	}
	for _, m := range c.Spec.Security.Mechanisms {
		if m != Scram256 && m != Scram512 {
			continue
		}
		for _, user := range c.Spec.Security.Users {
			all = append(all, fmt.Sprintf("%s=[name=%s,password=%s]", m, user, PasswordOf(user)))
		}
	}
	return all
}

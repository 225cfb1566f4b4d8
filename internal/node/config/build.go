package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// build converts the settings to their types and checks them against each other
// (KafkaConfig.validateValues of Apache Kafka 4.4, and limits of our own).
func (l *loader) build(c *ServerConfig) error {
	r := Effective(ScopeBroker, c.Static)
	for _, step := range []func(*ServerConfig, Resolved) error{
		l.buildIdentity, l.buildDirs, l.buildListeners, l.buildControllerListeners, l.checkRoles, l.buildQuorum,
		l.buildLogins, l.buildNodeLogins, l.checkListenerKeys, l.checkBucketURL, l.checkTogether, l.warnOfOtherRoles,
	} {
		if err := step(c, r); err != nil {
			return err
		}
	}
	l.noteWrongVoters(c)
	l.advertiseHostName(c)
	c.fill(r)
	return cmp.Or(l.buildAdmin(c, r), l.checkLast(c), l.checkRegistry(c))
}

func (l *loader) buildIdentity(c *ServerConfig, r Resolved) error {
	c.NodeID = int32(r.Int("node.id"))
	if c.NodeID < 0 {
		return l.refuse("node.id", "must be at least 0")
	}
	if r.Int("broker.id") != r.Int("node.id") {
		return l.refuse("broker.id", "differs from node.id, which is %d; remove one of them", c.NodeID)
	}
	roles := r.List("process.roles")
	c.IsBroker = slices.Contains(roles, "broker")
	c.IsController = slices.Contains(roles, "controller")
	return nil
}

func (l *loader) buildDirs(c *ServerConfig, r Resolved) error {
	if l.src.RealPath != nil {
		c.workDir = l.src.RealPath(".")
	}
	c.DataDirs = dataDirs(r)
	if len(c.DataDirs) == 0 {
		return l.refuse("log.dirs", "names no directory")
	}
	c.MetadataDir = r.String("metadata.log.dir")
	if c.MetadataDir == "" {
		c.MetadataDir = c.DataDirs[0]
	}
	c.MetadataDir, _ = c.DataDir(c.MetadataDir)
	return l.locate(c.CheckCordon("", r.String(CordonSetting)))
}

func dataDirs(r Resolved) []string {
	if dirs := r.List("log.dirs"); len(dirs) > 0 {
		return dirs
	}
	return r.List("log.dir")
}

func (l *loader) buildListeners(c *ServerConfig, r Resolved) error {
	protos, err := protocols(r, !l.unset("listener.security.protocol.map"))
	if err != nil {
		return l.refuse("listener.security.protocol.map", "%v", err)
	}
	c.ListenerProtocols = protos
	all, err := endpoints(r.List("listeners"), protos, true)
	if err != nil {
		return l.refuse("listeners", "%v", err)
	}
	for _, n := range r.List("controller.listener.names") {
		c.ControllerListenerNames = append(c.ControllerListenerNames, strings.ToUpper(n))
	}
	c.Listeners, c.ControllerListeners = split(all, c.ControllerListenerNames)
	if err := l.buildTLS(c, r); err != nil {
		return err
	}
	advertised := all
	if !l.unset("advertised.listeners") {
		if advertised, err = endpoints(r.List("advertised.listeners"), protos, false); err != nil {
			return l.refuse("advertised.listeners", "%v", err)
		}
	}
	c.Advertised, _ = split(advertised, c.ControllerListenerNames)
	return l.checkAdvertised(c, r)
}

// split separates broker listeners from controller listeners.
func split(all []types.Endpoint, controllerNames []string) (brokers, controllers []types.Endpoint) {
	for _, e := range all {
		if slices.Contains(controllerNames, e.Listener) {
			controllers = append(controllers, e)
		} else {
			brokers = append(brokers, e)
		}
	}
	return brokers, controllers
}

func hasListener(list []types.Endpoint, name string) bool {
	return slices.ContainsFunc(list, func(e types.Endpoint) bool { return e.Listener == name })
}

func (l *loader) checkAdvertised(c *ServerConfig, r Resolved) error {
	for i, e := range c.Advertised {
		if e.Host == "0.0.0.0" || e.Host == "::" {
			if !l.unset("advertised.listeners") {
				return l.refuse("advertised.listeners", "%s is not an address that clients can connect to; write the host name they use", e.Host)
			}
			if e.Host == "0.0.0.0" {
				return l.refuse("listeners", "listens on every interface by 0.0.0.0, which clients cannot connect to; set advertised.listeners to the host name they use, or write %s://:%d", e.Listener, e.Port)
			}
			c.Advertised[i].Host = ""
		}
		if !hasListener(c.Listeners, e.Listener) {
			return l.refuse("advertised.listeners", "names listener %s, which is not in listeners", e.Listener)
		}
	}
	if !c.IsBroker {
		return nil
	}
	if len(c.Advertised) == 0 {
		return l.refuse("listeners", "has no listener for clients: all of them are in controller.listener.names")
	}
	name, err := l.interBroker(c, r)
	if err != nil {
		return err
	}
	c.InterBrokerListener = name
	return nil
}

// interBroker returns the listener that brokers use to talk to each other.
func (l *loader) interBroker(c *ServerConfig, r Resolved) (string, error) {
	if v := r.String("inter.broker.listener.name"); v != "" {
		if !l.unset("security.inter.broker.protocol") {
			return "", l.refuse("inter.broker.listener.name", "is set together with security.inter.broker.protocol; set one of them")
		}
		if !hasListener(c.Advertised, strings.ToUpper(v)) {
			return "", l.refuse("inter.broker.listener.name", "is not among the advertised listeners")
		}
		return strings.ToUpper(v), nil
	}
	name := strings.ToUpper(r.String("security.inter.broker.protocol"))
	if hasListener(c.Advertised, name) {
		return name, nil
	}
	if len(c.Advertised) == 1 && l.unset("security.inter.broker.protocol") && len(c.ControllerListeners) > 0 {
		// There is no choice, so it needs no name.
		return c.Advertised[0].Listener, nil
	}
	return "", l.refuse("inter.broker.listener.name", "is needed: no listener is called %s", name)
}

func (l *loader) buildControllerListeners(c *ServerConfig, r Resolved) error {
	c.ControllerAdvertised = slices.Clone(c.ControllerListeners)
	if !l.unset("advertised.listeners") {
		given, err := endpoints(r.List("advertised.listeners"), c.ListenerProtocols, false)
		if err != nil {
			return l.refuse("advertised.listeners", "%v", err)
		}
		_, given = split(given, c.ControllerListenerNames)
		for i, e := range c.ControllerAdvertised {
			for _, g := range given {
				if g.Listener == e.Listener {
					c.ControllerAdvertised[i] = g
				}
			}
		}
	}
	voters, _ := ParseVoters(r.String("controller.quorum.voters"))
	for i, e := range c.ControllerAdvertised {
		if e.Host != "" && e.Host != "0.0.0.0" {
			continue
		}
		c.ControllerAdvertised[i].Host = ""
		for _, v := range voters {
			if v.ID == c.NodeID {
				c.ControllerAdvertised[i].Host, c.ControllerAdvertised[i].Port = v.Host, v.Port
			}
		}
	}
	return nil
}

// advertiseHostName gives a host to the listeners that have none to advertise: the address that they
// are bound to, or else this machine's canonical name, as in Kafka. Other machines often cannot
// resolve its short name.
func (l *loader) advertiseHostName(c *ServerConfig) {
	if l.src.CanonicalName == nil {
		return
	}
	name, bound := "", slices.Concat(c.Listeners, c.ControllerListeners)
	for _, list := range [][]types.Endpoint{c.Advertised, c.ControllerAdvertised} {
		for i, e := range list {
			if !everywhere(e.Host) {
				continue
			}
			at := slices.IndexFunc(bound, func(b types.Endpoint) bool { return b.Listener == e.Listener })
			if list[i].Host = bound[at].Host; everywhere(list[i].Host) {
				if name == "" {
					name = l.src.CanonicalName()
				}
				list[i].Host = name
			}
		}
	}
}

// everywhere reports whether a listener with this host is bound to all interfaces.
func everywhere(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }

func (l *loader) checkRoles(c *ServerConfig, r Resolved) error {
	voters, err := ParseVoters(r.String("controller.quorum.voters"))
	if err != nil {
		return l.refuse("controller.quorum.voters", "%v", err)
	}
	isVoter := slices.ContainsFunc(voters, func(v Voter) bool { return v.ID == c.NodeID })
	switch {
	case len(c.ControllerListenerNames) == 0:
		return l.refuse("controller.listener.names", "must name a listener")
	case c.IsController && len(c.ControllerListeners) == 0:
		return l.refuse("listeners", "has no listener from controller.listener.names (%s): add %s://127.0.0.1:9093", strings.Join(c.ControllerListenerNames, ","), c.ControllerListenerNames[0])
	case !c.IsController && len(c.ControllerListeners) > 0:
		return l.refuse("controller.listener.names", "is in listeners, but this node is no controller")
	case !c.IsBroker && len(c.Listeners) > 0:
		return l.refuse("listeners", "has listener %s for clients, but this node is no broker", c.Listeners[0].Listener)
	case len(voters) > 0 && c.IsController && !isVoter:
		return l.refuse("controller.quorum.voters", "does not contain this node, %d, which is a controller", c.NodeID)
	case !c.IsController && isVoter:
		return l.refuse("controller.quorum.voters", "contains this node, %d, which is only a broker", c.NodeID)
	case !c.IsController && len(voters) == 0 && r.String("controller.quorum.bootstrap.servers") == "":
		return l.refuse("controller.quorum.voters", "must name the controllers: process.roles has only broker")
	case c.IsController && !l.alone() && c.ControllerListeners[0].Port == 0:
		return l.refuse("listeners", "gives %s no fixed port, so the other nodes cannot find it: write %[1]s://HOST:9093", c.ControllerListeners[0].Listener)
	}
	for _, n := range c.ControllerListenerNames {
		if _, ok := c.ListenerProtocols[n]; !ok {
			return l.refuse("controller.listener.names", "%s has no entry in listener.security.protocol.map", n)
		}
		if c.IsController && !hasListener(c.ControllerListeners, n) {
			return l.refuse("controller.listener.names", "%s is not in listeners", n)
		}
	}
	return nil
}

// buildQuorum sets where the controllers are. Nodes reach them on the first of
// controller.listener.names.
func (l *loader) buildQuorum(c *ServerConfig, r Resolved) error {
	listener := c.ControllerListenerNames[0]
	c.Alone = l.alone()
	c.Voters, _ = ParseVoters(r.String("controller.quorum.voters"))
	for _, address := range r.List("controller.quorum.bootstrap.servers") {
		host, port, _ := splitHostPort(address)
		c.BootstrapServers = append(c.BootstrapServers, types.Endpoint{Listener: listener, Host: host, Port: port})
	}
	c.Listed = l.listControllers(c)
	return nil
}

// checkTogether calls the function of the same name, and adds to an error where the value
// was found.
func (l *loader) checkTogether(c *ServerConfig, r Resolved) error {
	if beat, session := r.Long("broker.heartbeat.interval.ms"), r.Long("broker.session.timeout.ms"); beat*2 > session {
		l.warn("broker.heartbeat.interval.ms=%d is more than half of broker.session.timeout.ms=%d: one lost heartbeat fences the broker", beat, session)
	}
	if !c.IsBroker && len(c.Voters)+len(c.BootstrapServers) == 0 {
		l.warn("process.roles has no broker, and this node is the whole cluster: nobody can read or write records; write process.roles=broker,controller")
	}
	return l.locate(checkTogether(r))
}

// checkLast makes the checks that need the finished configuration.
func (l *loader) checkLast(c *ServerConfig) error {
	if c.AdminListener == "" {
		return nil
	}
	_, port, _ := splitHostPort(c.AdminListener)
	for _, e := range slices.Concat(c.Listeners, c.ControllerListeners) {
		if port != 0 && e.Port == port {
			return l.refuse("admin.listener", "has the port of listener %s, %s", e.Listener, strconv.Itoa(int(port)))
		}
	}
	return nil
}

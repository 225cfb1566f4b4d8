package config

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// This file turns Bitnami's variables for logins into JAAS entries and first users. Settings that are given directly
// win. Unlike that image, it has no default for a password: everybody knows that one.

// bitnamiMechanisms is the default of KAFKA_CFG_SASL_ENABLED_MECHANISMS.
const bitnamiMechanisms = principal.Plain + "," + principal.Scram256 + "," + principal.Scram512

// account is a user with a password.
type account struct {
	user, password string
	origin         string
}

func (l *loader) bitnamiLogins() error {
	names := l.listenerNames()
	controllers := SplitList(strings.ToUpper(cmp.Or(l.values["controller.listener.names"].value, defaultControllerListener)))
	// A mere broker logs in at the controllers, and a mere controller stores the users of the brokers' listeners.
	names = append(names, controllers...)
	if !l.hasRole("broker") {
		mapped, _ := parseProtocolMap(l.values["listener.security.protocol.map"].value) // build reports an error
		names = slices.AppendSeq(names, maps.Keys(mapped))
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !hasSASL(l.protocolOf(name)) })
	if !l.bitnami || len(names) == 0 || l.bitnamiFile {
		return nil
	}
	if file := l.bitnamiConfig("kafka_jaas.conf"); l.exists(file) && l.jaasFileName() == "" {
		l.putUnlessSet("sasl.jaas.file", bitnamiDefault(file))
	}
	if !l.hasKerberos() {
		l.putUnlessSet("sasl.enabled.mechanisms", cmp.Or(l.variable("KAFKA_CFG_SASL_ENABLED_MECHANISMS"), bitnamiDefault(bitnamiMechanisms)))
	}
	if l.jaasFileName() != "" {
		return nil
	}
	forClients := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(controllers, name) })
	var err error
	if len(forClients) > 0 {
		err = l.bitnamiBrokerLogins(forClients)
	}
	for _, name := range names {
		if slices.Contains(controllers, name) {
			l.bitnamiControllerLogin(name)
		}
	}
	return err
}

// jaasFileName returns the JAAS file that a setting or an option for Java names, or "".
func (l *loader) jaasFileName() string {
	file, _ := jaas.FileOf(l.getenv)
	return cmp.Or(trim(l.values["sasl.jaas.file"].value), file)
}

// hasKerberos reports whether a login is written for GSSAPI, which is Kafka's default of the mechanisms.
func (l *loader) hasKerberos() bool {
	if file := l.jaasFileName(); file != "" {
		if text, _ := l.readText(file); strings.Contains(text, kerberosModule) { // readJAASFile reports an error
			return true
		}
	}
	return slices.ContainsFunc(l.keys(), func(key string) bool { return strings.HasSuffix(key, ".gssapi.sasl.jaas.config") })
}

// nodeAccount returns the login of nodes from PREFIX_USER and PREFIX_PASSWORD, or nil if there is no password.
func (l *loader) nodeAccount(prefix, defaultUser, listener, mechanism string) *account {
	user := cmp.Or(l.variable(prefix+"_USER").value, defaultUser)
	password := l.variable(prefix + "_PASSWORD")
	if password.value != "" {
		return &account{user, password.value, password.origin}
	}
	if mechanism != "" && l.unset(mechanismPrefix(listener, mechanism)+"sasl.jaas.config") {
		l.warn("%s_PASSWORD is not set, and unlike in Bitnami's image it has no default", prefix)
	}
	return nil
}

func (l *loader) bitnamiControllerLogin(listener string) {
	mechanism := trim(l.values["sasl.mechanism.controller.protocol"].value)
	own := l.nodeAccount("KAFKA_CONTROLLER", "controller_user", listener, mechanism)
	if own == nil || !slices.Contains(nodeMechanisms, mechanism) {
		return
	}
	l.putEntry(listener, mechanism, own, nil)
	if l.hasRole("controller") {
		l.putUnlessSet(ListenerPrefix(listener)+"sasl.enabled.mechanisms", bitnamiDefault(mechanism))
	}
}

func (l *loader) bitnamiBrokerLogins(listeners []string) error {
	clients, err := l.clientAccounts()
	if err != nil {
		return err
	}
	between := strings.ToUpper(trim(cmp.Or(l.values["inter.broker.listener.name"].value, l.values["security.inter.broker.protocol"].value)))
	ofBrokers := trim(l.values["sasl.mechanism.inter.broker.protocol"].value)
	var own *account
	if slices.Contains(listeners, between) {
		own = l.nodeAccount("KAFKA_INTER_BROKER", "user", between, ofBrokers)
	}
	enabled := SplitList(l.values["sasl.enabled.mechanisms"].value)
	for _, mechanism := range nodeMechanisms {
		if !slices.Contains(enabled, mechanism) {
			continue
		}
		for _, name := range listeners {
			switch {
			case !l.hasRole("broker"):
			case name == between:
				l.putEntry(name, mechanism, own, clients)
			default:
				l.putEntry(name, mechanism, nil, clients)
			}
		}
		if mechanism == principal.Plain {
			continue
		}
		for _, a := range clients {
			l.firstUsers = append(l.firstUsers, NodeLogin{mechanism, a.user, a.password})
		}
		if own != nil && mechanism == ofBrokers {
			l.firstUsers = append(l.firstUsers, NodeLogin{mechanism, own.user, own.password})
		}
	}
	return nil
}

func (l *loader) clientAccounts() ([]account, error) {
	split := func(list string) []string {
		return strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) })
	}
	named := l.variable("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS")
	secrets := l.variable("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS")
	if secrets.value == "" {
		if named.value != "" || !slices.ContainsFunc(l.keys(), func(key string) bool { return strings.HasSuffix(key, "sasl.jaas.config") }) {
			l.warn("KAFKA_CLIENT_PASSWORDS is not set, and unlike in Bitnami's image it has no default, so no user is made")
		}
		return nil, nil
	}
	users := split(cmp.Or(named.value, "user"))
	passwords := split(secrets.value)
	if len(users) != len(passwords) {
		return nil, &Error{Key: "KAFKA_CLIENT_PASSWORDS", Reason: "needs one password for each user in KAFKA_CLIENT_USERS; " +
			"commas, semicolons and spaces separate them"}
	}
	accounts := make([]account, len(users))
	for i, user := range users {
		accounts[i] = account{user, passwords[i], secrets.origin}
	}
	return accounts, nil
}

// putEntry writes the JAAS entry of a mechanism. own is the node's login at this listener of others, or nil.
func (l *loader) putEntry(listener, mechanism string, own *account, clients []account) {
	g := given{value: moduleOf[mechanism] + " required", from: fromImage}
	option := func(name, value, origin string) {
		g.value += " " + jaas.Quote(name) + "=" + jaas.Quote(value)
		g.origin = origin
	}
	if own != nil {
		option("username", own.user, own.origin)
		option("password", own.password, own.origin)
		clients = append(slices.Clone(clients), *own)
	}
	for _, a := range clients {
		if mechanism == principal.Plain {
			option("user_"+a.user, a.password, a.origin)
		}
	}
	if g.origin != "" {
		g.value += ";"
		l.putUnlessSet(mechanismPrefix(listener, mechanism)+"sasl.jaas.config", g)
	}
}

// bitnamiConfig returns the path of a file in the directory of Bitnami's configuration: where it is, or else where it
// should be.
func (l *loader) bitnamiConfig(name string) string {
	mounted := path.Join(l.bitnamiMount(), name)
	if own := path.Join("/opt/bitnami/kafka/config", name); !l.exists(mounted) && l.exists(own) {
		return own
	}
	return mounted
}

func (l *loader) bitnamiMount() string {
	return cmp.Or(l.variable("KAFKA_MOUNTED_CONF_DIR").value, "/bitnami/kafka/config")
}

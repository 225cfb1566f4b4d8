package rig

import (
	"cmp"
	"slices"
	"strings"
)

// System is the software that a node runs.
type System int

// The systems.
const (
	Tidemark System = iota
	Kafka
)

func (s System) String() string {
	if s == Kafka {
		return "kafka"
	}
	return "tidemark"
}

// Roles is a value of process.roles. The zero value stands for Both.
type Roles string

// The roles.
const (
	Broker     Roles = "broker"
	Controller Roles = "controller"
	Both       Roles = "broker,controller"
)

// Quorum says how nodes find the voters.
type Quorum int

const (
	// Static names the voters in controller.quorum.voters.
	Static Quorum = iota
	// Dynamic records them in the metadata log when the nodes are formatted (KIP-853).
	Dynamic
	// Unnamed leaves the matter to Spec.Settings.
	Unnamed
)

// Protocol is a value of security.protocol.
type Protocol string

// The protocols.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SASLSSL       Protocol = "SASL_SSL"
)

// TLS reports whether the protocol encrypts.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether the protocol has a login.
func (p Protocol) SASL() bool { return strings.HasPrefix(string(p), "SASL") }

// The names of the listeners that are not for clients.
const (
	ControllerListener = "CONTROLLER"
	// InternalListener is where the brokers of a cluster with Security reach each other. Those
	// of an open cluster use the first listener for clients.
	InternalListener = "INTERNAL"
)

// Listener is a listener of all brokers, or of all controllers.
type Listener struct {
	// Name is that of the protocol, if it is empty.
	Name     string
	Protocol Protocol
	// ClientCert makes clients show a certificate.
	ClientCert bool
}

// Spec describes a cluster. The zero value is one open node of Tidemark.
type Spec struct {
	System System
	// Program is the tidemark binary.
	Program string
	// KafkaScript is test/peers/kafka, for a program that runs outside the repository.
	KafkaScript string
	// KafkaVersion is the release of Apache Kafka, such as PreviousKafka. The default is what KafkaVersion returns.
	KafkaVersion string
	// JVM replaces the options that Apache Kafka's own scripts give to its JVM.
	JVM   string
	Nodes []NodeSpec
	// FromZero lets the ids of the nodes begin at 0 instead of 1.
	FromZero bool
	Quorum   Quorum
	// Listeners are for clients. The default is one: PLAINTEXT, or SASL_SSL with Security.
	Listeners []Listener
	// Security is nil for an open cluster.
	Security *Security
	// Registry lets each broker of Tidemark serve the schema registry, at Node.RegistryURL. With Security, it has the
	// logins and the certificate of the admin listener.
	Registry bool
	// Settings are KEY=VALUE for all nodes. They replace what follows from the other fields.
	Settings []string
}

// NodeSpec describes a node. The zero value is a broker and controller on loopback.
type NodeSpec struct {
	Roles Roles
	// Host is the name or the IP address on which it listens.
	Host string
	// Enter is a command that runs it on that host, for example in a network namespace.
	Enter []string
	// Dirs are its data directories. The default is one, beside its settings.
	Dirs []string
	// MetadataDir has the metadata log, if the first of Dirs does not.
	MetadataDir string
	// Settings are for this node alone, and replace those of the cluster.
	Settings []string
}

// Combined describes n nodes that are brokers and controllers.
func Combined(n int) []NodeSpec { return make([]NodeSpec, n) }

// WithRoles describes one node for each of the roles.
func WithRoles(roles ...Roles) []NodeSpec {
	nodes := make([]NodeSpec, len(roles))
	for i, r := range roles {
		nodes[i].Roles = r
	}
	return nodes
}

// Security describes logins and ACLs. The zero value is what production should have: SCRAM and
// PLAIN for clients, mutual TLS between nodes, and StandardAuthorizer. The nodes and Superuser
// are super users.
type Security struct {
	// Nodes is the protocol between nodes; SSL by default. With SASL they log in by PLAIN as the
	// user "node". With Plaintext, ANONYMOUS is a super user.
	Nodes Protocol
	// Mechanisms are those for clients; by default both SCRAMs and PLAIN.
	Mechanisms []string
	// Users exist from the start, beside Superuser, with the password PasswordOf and no rights.
	Users []string
	// NoAuthorizer allows everything to all who have logged in.
	NoAuthorizer bool
}

// The SASL mechanisms.
const (
	Plain       = "PLAIN"
	Scram256    = "SCRAM-SHA-256"
	Scram512    = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Superuser is the user who has all rights, by login and by a certificate with this common name.
const Superuser = "root"

// nodeUser is the name with which nodes log in to each other.
const nodeUser = "node"

// PasswordOf returns the password of a user.
func PasswordOf(user string) string { return "secret-of-" + user }

// kafka returns the command that runs the script of Apache Kafka with one more variable in its environment.
func (s Spec) kafka(variable string, args ...string) []string {
	script := s.KafkaScript
	if script == "" {
		script = PeerScript()
	}
	return append([]string{"env", KafkaVersionEnv + "=" + cmp.Or(s.KafkaVersion, KafkaVersion()), variable, "bash", script}, args...)
}

// withDefaults returns a copy in which the defaults are spelled out.
func (s Spec) withDefaults() Spec {
	if len(s.Nodes) == 0 {
		s.Nodes = Combined(1)
	}
	if s.Security != nil {
		security := *s.Security
		if security.Nodes == "" {
			security.Nodes = SSL
		}
		if security.Mechanisms == nil {
			security.Mechanisms = []string{Scram512, Scram256, Plain}
		}
		security.Users = append([]string{Superuser}, security.Users...)
		s.Security = &security
	}
	s.Listeners = slices.Clone(s.Listeners)
	switch {
	case len(s.Listeners) > 0:
	case s.Security != nil:
		s.Listeners = []Listener{{Protocol: SASLSSL}}
	default:
		s.Listeners = []Listener{{Protocol: Plaintext}}
	}
	for i, l := range s.Listeners {
		if l.Name == "" {
			s.Listeners[i].Name = string(l.Protocol)
		}
	}
	return s
}

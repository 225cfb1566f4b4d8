package config

// brokerPeerRows are the broker settings with which a node logs in at other nodes.
var brokerPeerRows = []row{
	{"sasl.mechanism.controller.protocol", TypeString, "GSSAPI", readOnly, needsSecurity, free, "SASL mechanism between brokers and controllers."},
	{"sasl.mechanism.inter.broker.protocol", TypeString, "GSSAPI", perBroker, byName, free, "SASL mechanism between brokers."},
	{"security.inter.broker.protocol", TypeString, "PLAINTEXT", readOnly, byName, oneOf("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"), "Security protocol between brokers, when inter.broker.listener.name is not set. PLAINTEXT and SSL are served."},
}

package config

// brokerTokenRows are the broker settings of delegation tokens.
var brokerTokenRows = []row{
	{"delegation.token.expiry.check.interval.ms", TypeLong, "3600000", readOnly, into("Controller.TokenCheckIntervalMs"), atLeast(1), "How often expired delegation tokens are removed."},
	{"delegation.token.expiry.time.ms", TypeLong, "86400000", readOnly, into("Controller.TokenExpiryMs"), atLeast(1), "Lifetime of a delegation token that is not renewed."},
	{"delegation.token.max.lifetime.ms", TypeLong, "604800000", readOnly, into("Controller.TokenMaxLifetimeMs"), atLeast(1), "Maximum lifetime of a delegation token, including renewals."},
	{"delegation.token.secret.key", TypePassword, null, readOnly | ofBoth, into("Controller.TokenSecret"), free, "Secret that delegation tokens are signed with; the same on every node."},
}

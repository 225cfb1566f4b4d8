package config

// brokerACLRows are the broker settings of authorization.
var brokerACLRows = []row{
	{"authorizer.class.name", TypeString, "", readOnly, needsSecurity, noAuthorizer, "Authorizer that decides who may do what. Empty: everybody may do everything."},
	{"early.start.listeners", TypeList, null, readOnly, needsSecurity, listOf(true), "Listeners that open before the authorizer has loaded its rules."},
}

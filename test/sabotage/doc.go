// Package sabotage tests the tests. It builds the code with one rule of replication, of
// transactions, of queues, of mirrors, of tiered storage or of the schema registry broken, or one check of a
// permission, and requires that the simulator, or the test that guards the rule, notices.
//
// The change goes in through the go command's -overlay, so the server has no switch for it
// and no file of the repository is touched.
//
// The gate only checks that each change still fits the code. The release check builds and tries them.
package sabotage

// Package schema implements "tidemark schema", which shows, checks, changes and copies the schemas of any schema
// registry that has Confluent's API.
//
// Invariants: a change is shown before it is made. list fails if it could not read a subject. check and copy pass only
// if they have read everything. The credentials of --command-config never go to the target of a copy.
package schema

// Package quota has "tidemark quota", which lists and changes the limits of users, client ids and addresses.
package quota

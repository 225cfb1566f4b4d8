// Package backup follows docs/operations/backup.md on the worst day. A cluster of three, secured by "cluster init", writes
// its restore points to SeaweedFS, runs an exactly-once application under load, and loses all its disks.
//
// The operator (operator_test.go) has only the commands of the manual. The application (bank_test.go) has only its client
// file and the addresses of the schema registry, and keeps both through the restore.
package backup

// Package machine simulates what is around a program: hosts and their processes, TCP, disks and a bucket. It knows
// nothing of Kafka, and decides on no fault. It only offers the switches for faults.
//
// Only one goroutine runs at a time, and it is interrupted only where it blocks or takes a mutex. So this package and
// package world have no locks.
package machine

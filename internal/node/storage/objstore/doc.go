// Package objstore is the one way to a bucket: on S3, or in a directory that all brokers share.
//
// Invariants:
//   - When Put or Copy has returned nil, the object is durable, and every later Get and List shows it whole.
//   - After an error, a write may still take effect, at any later time.
//   - ErrNotFound means that the bucket answers and lacks the object. A missing bucket is another error.
//   - No error has a key's secret.
//
// A Store tries each request once. Its callers know what may be repeated.
package objstore

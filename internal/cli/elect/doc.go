// Package elect has "tidemark cluster elect", which elects leaders of partitions.
package elect

/**
 * Reports which records an application has finished, for {@code tidemark lines} and {@code tidemark why}.
 *
 * <p>{@code Progress} decides what is unfinished in one partition, and has no clock, lock or I/O. {@code Tracker} holds
 * those of one consumer under one lock, which nobody keeps during I/O. {@code Writer} commits the reports under the
 * group's companion, from a thread and a connection of its own. {@link io.tidemark.reporter.Reporter} feeds a tracker
 * from a plain consumer, and {@code ListenerHooks} from a container of Spring.
 */
package io.tidemark.reporter;
